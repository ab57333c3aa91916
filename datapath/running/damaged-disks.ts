import { type ActivationRecord, listRecords } from '../disks/activation-state.ts';
import type { DiskDriver } from '../disks/driver.ts';
import type { Damage } from '../images/damage.ts';
import { schemes } from '../schemes/index.ts';

/** Lists the damage that the running disks of this host have met. */
export function listDamagedDisks(): readonly Damage[] {
  return schemes.flatMap((scheme) => scheme.withDriver(listOfDriver));
}

function listOfDriver<R extends ActivationRecord, Server>({
  isRecord,
  describeDamage,
}: DiskDriver<R, Server>): readonly Damage[] {
  if (describeDamage === undefined) return [];
  return listRecords(isRecord).flatMap(({ key, record }) => {
    const sentence = describeDamage(key, record);
    return sentence === undefined ? [] : [{ path: record.path, sentence }];
  });
}
