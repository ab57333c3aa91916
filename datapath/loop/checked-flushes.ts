/**
 * The flush device of a sparse raw disk. A write into a hole depends on gfs2's journal. If the array refuses the last block of the entry,
 * gfs2 withdraws, but reports success for that write and for its flush. So a small process performs each flush, and then checks gfs2
 * (check-flushes.cc). The map reaches it by an NBD device without sectors.
 */
import { closeSync, existsSync, openSync } from 'node:fs';
import { getSystemErrorMessage } from 'node:util';
import { nativeFile } from '../../src/addon.ts';
import { startDetached } from '../../src/commands/detached-process.ts';
import { posix } from '../../src/posix/index.ts';
import { spareFromOomKiller } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { moveDiskToScope } from '../disks/scope.ts';
import type { FlushDevice } from '../map/map.ts';
import { disconnect, nbdKernel, setDisconnectOnClose } from '../nbd/kernel.ts';
import { listClaims, releaseNumber, takeNumber } from '../nbd/numbers.ts';

/** NBD_FLAG_HAS_FLAGS, NBD_FLAG_SEND_FLUSH and NBD_FLAG_SEND_TRIM. A map takes discards only if all its devices do. */
const flags = 0x1 | 0x4 | 0x20;
/** Begins the claim of a number. The id of the calling process follows. */
const claimPrefix = 'flushes:';

/**
 * Makes the device. It disappears with its last user, which is this process or a map, and the checking process ends with it.
 *
 * @param withdraw the file that shows whether gfs2 has withdrawn.
 * @param devices that each flush goes to, in this order.
 * @throws PluginError `AddonMissing`, `NbdFailed`, `SystemdUnavailable`.
 */
export async function openCheckedFlushes(
  image: string,
  withdraw: string,
  devices: readonly string[],
): Promise<FlushDevice & Disposable> {
  using connection = await startChecker([withdraw, ...devices]);
  spareFromOomKiller(connection.pid, 'never');
  await moveDiskToScope('flushes', connection.pid, image);
  const claim = `${claimPrefix}${process.pid}`;
  const connect = (number: number) => nbdKernel.connect(number, { ...connection, size: 0, flags }, false);
  const number = await takeNumber(nbdKernel, claim, () => {}, connect);
  let descriptor: number | undefined;
  try {
    // The device is opened first, or udev would be its last user.
    const opened = openSync(`/dev/nbd${number}`, 'r');
    descriptor = opened;
    if (!setDisconnectOnClose(number, true))
      throw new PluginError('NbdFailed', `Another program has disconnected /dev/nbd${number}.`);
    return { name: `nbd${number}`, descriptor, [Symbol.dispose]: () => closeSync(opened) };
  } catch (error) {
    if (descriptor !== undefined) closeSync(descriptor);
    disconnect(number);
    throw error;
  } finally {
    // No other disk takes a connected device.
    releaseNumber(number, claim);
  }
}

/**
 * Removes the devices of calls that died while they made one.
 *
 * @throws PluginError `NbdFailed`.
 */
export function removeCheckedFlushes(): void {
  for (const [number, claim] of listClaims()) {
    if (!claim.startsWith(claimPrefix) || existsSync(`/proc/${claim.slice(claimPrefix.length)}`)) continue;
    if (nbdKernel.clientOf(number) !== undefined) disconnect(number);
    releaseNumber(number, claim);
  }
}

/** Starts check-flushes, and returns the other end of its connection. */
export async function startChecker(
  args: readonly string[],
): Promise<Disposable & { readonly fd: number; readonly pid: number }> {
  using opened = new DisposableStack();
  const output = opened.adopt(openSync('/dev/null', 'w'), closeSync);
  const ends = posix().socketPair();
  if (typeof ends === 'number')
    throw new PluginError('NbdFailed', `This host has no free socket (${getSystemErrorMessage(-ends)}).`);
  const [fd, inherited] = ends;
  opened.adopt(inherited, closeSync);
  try {
    const { pid } = await startDetached(nativeFile('check-flushes'), args, { output, inherit: [inherited] });
    return { fd, pid, [Symbol.dispose]: () => closeSync(fd) };
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
