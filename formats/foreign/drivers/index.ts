/** The formats that an import reads. To add one, write its driver, and add it here, to SourceFormat and to signature.ts. */
import type { SourceDriver } from './driver.ts';
import type { SourceFormat } from './image.ts';
import { qcow2Source } from './qcow2.ts';
import { fixedVhdSource, rawSource } from './raw.ts';
import { vhdSource } from './vhd.ts';
import { vhdxSource } from './vhdx.ts';
import { vmdkSource } from './vmdk.ts';

const drivers: Readonly<Record<SourceFormat, SourceDriver>> = {
  raw: rawSource,
  qcow2: qcow2Source,
  vhd: vhdSource,
  'fixed vhd': fixedVhdSource,
  vhdx: vhdxSource,
  vmdk: vmdkSource,
};

export function sourceDriver(format: SourceFormat): SourceDriver {
  return drivers[format];
}
