import { existsSync } from 'node:fs';
import { formatDriver } from '../../formats/index.ts';
import { dropUnusedEnd } from '../../formats/qcow2/unused-end.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { readShare } from '../disks/cache-budget.ts';
import { type Activation, type DiskDriver, newRecord } from '../disks/driver.ts';
import { flushFile } from '../disks/flush.ts';
import { writeLimits } from '../disks/limits.ts';
import { processPaths } from '../disks/paths.ts';
import { findProcess } from '../disks/process.ts';
import { lockChain } from '../images/chain.ts';
import { noteDamage } from '../images/damage.ts';
import { checkImage } from '../images/image.ts';
import type { ProcessRecord } from '../kernel-path/records.ts';
import { countClients } from '../nbd/device.ts';
import { republishDevice } from '../nbd/disk-device.ts';
import { deviceSize } from '../nbd/kernel.ts';
import { takeConnection } from '../nbd/take-connection.ts';
import { type BlockNode, growth, type InputOutput, leafNode, type Place } from '../qemu/block-nodes.ts';
import { setCachePart, withCache } from '../qemu/caches.ts';
import { controlQemu } from '../qemu/control.ts';
import { describeCorruption } from '../qemu/corruption.ts';
import {
  type DiskServer,
  describeServed,
  servedByQemu,
  startServer,
  stopServer,
} from '../qemu/disk-server.ts';
import { isPaused, letWritesPass, pauseWrites, resumeWrites } from '../qemu/pausing.ts';
import { flushProcess, startProcess } from '../qemu/process.ts';
import { recoverResize } from '../qemu/serve-again.ts';
import { serveToTapdisks } from '../qemu/serve-tapdisks.ts';

/** For a process without a record. */
const unknownIo: InputOutput = { direct: false, aio: 'threads' };

function ioOf(key: string, process: ProcessRecord['process']): InputOutput {
  return withCache(process?.io ?? unknownIo, readShare(key));
}

/** qcow2 images, served by processes. */
export const qcow2FileDriver: DiskDriver<ProcessRecord, DiskServer> = {
  ...servedByQemu,
  scheme: 'qcow2+file',
  title: 'qcow2 image files',
  description:
    'Serves qcow2 disk images in files, with all that they build on, through a process of QEMU for each disk',
  isRecord: (record): record is ProcessRecord => (record as Partial<ProcessRecord>).scheme === 'qcow2+file',
  isSharable: false,
  servesVolumes: true,
  hasLimits: true,
  pausing: {
    isPaused: (key, { path, process }) => process !== undefined && isPaused({ key, path, pid: process.pid }),
    pause: async (key, { path, process }) =>
      process !== undefined && (await pauseWrites({ key, path, pid: process.pid })),
    resume: async (key, { path, process }) =>
      process !== undefined && (await resumeWrites({ key, path, pid: process.pid })),
    async letPass(key, { path, process }) {
      if (process !== undefined) await letWritesPass({ key, path, pid: process.pid });
    },
    async serveAgain(key, record) {
      const { path, process, nbd } = record;
      await (await import('../kernel-path/switch.ts')).leadMap(key, record);
      if (process !== undefined) await recoverResize({ key, path, pid: process.pid, device: nbd });
    },
  },
  setCachePart: async (key, { path, process }, part) =>
    process !== undefined && (await setCachePart({ key, path, pid: process.pid, io: process.io }, part)),
  describeDamage: (key, { path }) => describeCorruption(key, path),
  countClients: (key) => countClients(processPaths(key).nbd),
  async takeConnection({ key, path }, { pid }) {
    await serveToTapdisks({ key, path, pid });
    return await takeConnection(key, path);
  },
  check({ path }) {
    checkImage(path, 'qcow2');
  },
  isCutByNbdClient({ path }, kernel) {
    const size = Number(formatDriver('qcow2').readHeader(path).size);
    return deviceSize(size, kernel) !== size;
  },
  describeServer(record, access) {
    const { pid, io, depth } = record.process ?? {};
    const served =
      io && `process ${pid}, ${io.direct ? 'direct' : 'buffered'} I/O (${io.aio}), ${depth} image(s)`;
    return describeServed(record, served, access);
  },
  start,
  async publish({ key, path }, { pid }, { nbd, isLeft }) {
    republishDevice(key, nbd, isLeft === true);
    await recoverResize({ key, path, pid, device: nbd });
  },
  // During a switch, the map may lead to the loop device.
  find: (disk, record) =>
    servedByQemu.find(disk, record?.switching === undefined ? record : withoutDevice(record)),
  async settle({ key }, record, state) {
    if (record.switching !== undefined)
      await (await import('../kernel-path/switch.ts')).completeSwitch(key, record, state);
  },
  async control({ key, path }, { pid }, record, state) {
    const disk = { key, path, pid, io: ioOf(key, record.process), device: record.nbd };
    const running = controlQemu(disk);
    const { canReturn, returnToKernel } = await import('../kernel-path/return.ts');
    if (!canReturn(disk, record)) return running;
    return {
      ...running,
      returnToKernel: (parent, empty) =>
        returnToKernel(disk, state, parent, async () => {
          await flushProcess(key, pid, path, (name, place) => leafNode(name, disk.io, place));
          await empty(disk.io.direct);
        }),
    };
  },
  async cleanUp(disk, record) {
    await servedByQemu.cleanUp(disk, record);
    if (record?.switching !== undefined)
      await (await import('../kernel-path/switch.ts')).releaseLoop(disk.key, record.switching);
  },
  async stop(disk, server, record, lossy) {
    // The log of the process is about to go.
    const sentence = describeCorruption(disk.key, disk.path);
    if (sentence !== undefined) noteDamage({ path: disk.path, sentence });
    await stopServer(disk, server, record, lossy, async (timeout) => {
      const io = ioOf(disk.key, record?.process);
      const nodeOf = (name: string, place: Place): BlockNode => leafNode(name, io, place);
      await flushProcess(disk.key, server.pid, disk.path, nodeOf, timeout);
      // QEMU leaves the file's modification time to the kernel (lazytime). The kernel would write it when
      // memory is short, and gfs2 would then have to ask other hosts.
      if (!lossy && existsSync(disk.path)) await flushFile(disk.path, lossy);
    });
  },
};

function withoutDevice({ nbd: _, ...record }: ProcessRecord): ProcessRecord {
  return record;
}

/** Locks the chain and starts a process that serves it. The process keeps the locks. */
async function start(activation: Activation, state: ActivationState<ProcessRecord>): Promise<void> {
  const { key, path, limits = {} } = activation.disk;
  const readOnly = activation.mode === 'read-only';
  using chain = await lockChain(path, 'qcow2', readOnly);
  // The lock of a read-only image can be shared, so it does not show another process of this disk.
  if (existsSync(processPaths(key).folder) && findProcess(key) !== undefined) {
    throw new PluginError('VolumeInUse', `The image ${path} is in use on this host.`);
  }
  faultPoint('activate.image-locked');
  if (!readOnly) dropUnusedEnd(path, growth);
  const record: ProcessRecord = { ...newRecord(activation), scheme: 'qcow2+file' };
  await startServer(qcow2FileDriver, activation, state, record, async () => {
    const { pid, io } = await startProcess(key, chain, readOnly);
    writeLimits(key, limits);
    return { pid, depth: chain.images.length, io };
  });
}
