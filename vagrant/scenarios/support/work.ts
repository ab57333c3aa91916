/** Hosts that each write to a disk of their own, while something happens to one of them. */
import type { Host } from './host.ts';
import type { Volume } from './smapi.ts';
import { type ActiveDisk, activate, type Sr } from './sr.ts';
import { createVolume } from './temporary-sr.ts';
import { checkBlocks, startWriter, type Writer } from './writer.ts';

/** Blocks with each flush, so that a lost one is found. */
const together = 32;

/** A host with a disk that it writes to. */
export interface Working {
  readonly host: Host;
  readonly volume: Volume;
  readonly disk: ActiveDisk;
  readonly writer: Writer;
  /** How long the calls took that have activated the disk. */
  readonly activationSeconds: number;
}

export async function startWork(host: Host, sr: Sr): Promise<Working> {
  const volume = await createVolume(host, sr, `of ${host.name}`, 16);
  const started = performance.now();
  const disk = await activate(host, volume);
  const activationSeconds = (performance.now() - started) / 1000;
  return { host, volume, disk, activationSeconds, writer: await startWriter(host, disk.device, together) };
}

export async function stopWork({ disk, writer }: Working): Promise<void> {
  await writer.stop();
  await disk.deactivate();
}

/** Reads the disk of a writer that has ended, on a host. Returns how many acknowledged blocks are there. */
export async function checkWork(reader: Host, { volume, writer }: Working): Promise<number> {
  const disk = await activate(reader, volume);
  await checkBlocks(reader, disk.device, writer);
  await disk.deactivate();
  return writer.count;
}
