/**
 * Our part of the pause of a live migration: from Datapath.deactivate to the guest's first write after
 * Datapath.activate. One host is source and target. The peer is a start and end of qemu-nbd.
 */
import { readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { openExport } from '../datapath/nbd/open-export.ts';
import type { CallName } from '../src/smapi/interface.ts';
import { entryFile } from '../test/support/installation.ts';
import { DiskPlaces, qemuImg } from './disk-places.ts';
import { type Comparison, compare } from './measure.ts';
import { runVolumes } from './running-volumes.ts';
import { startQemuNbd } from './served-disks.ts';
import { pause } from './standby.ts';
import { timeProcess } from './whole-process.ts';

const size = 1 << 30;
const peer = 'qemu-nbd';

/**
 * Measures the pause with each number of running disks.
 *
 * @param onDisk a folder on a filesystem that takes direct I/O.
 */
export async function benchMigration(
  rounds: number,
  counts: readonly number[],
  onDisk: string,
): Promise<Readonly<Record<string, Comparison>>> {
  using places = new DiskPlaces(onDisk);
  const { images, sockets, environment } = places;
  await using volumes = await runVolumes(places);
  const { disk: moved, server } = await volumes.start(size);
  const migrate = async (...calls: readonly CallName[]): Promise<number> => {
    await pause();
    const request = JSON.stringify({ dbg: 'bench', ...moved });
    const begin = performance.now();
    for (const call of calls) {
      timeProcess(entryFile('datapath/qcow2+file', call), ['--json'], request, environment);
    }
    writeBlock(server);
    return performance.now() - begin;
  };
  const bare = join(images, 'bare.qcow2');
  qemuImg('create', [], '-f', 'qcow2', bare, String(size));
  const measurements = {
    async [peer]() {
      await pause();
      const begin = performance.now();
      await (await startQemuNbd(bare, join(sockets, 'bare.nbd')))[Symbol.asyncDispose]();
      return performance.now() - begin;
    },
    'deactivate, activate, write': () => migrate('Datapath.deactivate', 'Datapath.activate'),
    'the same with detach and attach': () =>
      migrate('Datapath.deactivate', 'Datapath.detach', 'Datapath.attach', 'Datapath.activate'),
  };
  const comparisons: Record<string, Comparison> = {};
  let started = 1;
  for (const count of counts) {
    {
      // The default of fs.aio-max-nr suffices for 64 processes of QEMU, and further disks use threads. These servers
      // keep queues free for the peer and for the measured disk.
      await using reserved = new AsyncDisposableStack();
      for (const name of ['one', 'two', 'three']) {
        qemuImg('create', [], '-f', 'qcow2', join(images, name), String(size));
        reserved.use(await startQemuNbd(join(images, name), join(sockets, name)));
      }
      for (; started < count; started++) await volumes.start(size);
    }
    comparisons[`running disks: ${count}`] = await compare(measurements, peer, rounds);
  }
  return comparisons;
}

/** Writes 4 KiB at the beginning of a disk (NBD_CMD_WRITE), without the start of a client program. */
function writeBlock(uri: string): void {
  const [, socket = '', name = ''] = /^nbd:unix:(.*):exportname=(.*)$/.exec(uri) ?? [];
  using disk = openExport(socket, name);
  const request = Buffer.alloc(28 + 4_096, 1).fill(0, 0, 28);
  request.writeUInt32BE(0x2560_9513);
  request.writeUInt16BE(1, 6);
  request.writeUInt32BE(4_096, 24);
  writeSync(disk.fd, request);
  const reply = Buffer.alloc(16);
  const isWritten = readSync(disk.fd, reply) === reply.length && reply.readUInt32BE(4) === 0;
  if (!isWritten) throw new Error(`${uri} has refused a write`);
}
