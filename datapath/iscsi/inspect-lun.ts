/** Checks a LUN with our own initiator, because its errors are faster and clearer than QEMU's. */
import {
  type ConnectionOptions,
  discoverTargets,
  IscsiError,
  login,
  type Session,
} from 'node-iscsi-initiator';
import { connectionError } from '../../src/iscsi/connection-error.ts';
import { readInitiatorName } from '../../src/iscsi/initiator-name.ts';
import { findTargetNameMistake } from '../../src/iscsi/target-name.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { Credentials } from '../disks/credentials.ts';
import { formatLun, type LunAddress } from './uri.ts';

/** Milliseconds for the login and for each command. */
const timeout = 10_000;

/**
 * Checks that a LUN exists, is ready, and is a disk.
 *
 * @throws NumberedError 140, 141, 68; PluginError `ImageMissing`, `NotAnImage`.
 */
export async function requireLun(address: LunAddress, chap: Credentials | undefined): Promise<void> {
  const { lun } = address;
  await withSession(address, chap, async (session) => {
    // The session learns the target's form of LUN addresses from this list.
    if (lun > 255) await session.reportLuns();
    const { deviceType } = await session.inquiry(lun);
    if (deviceType !== 0) throw noDisk(address);
    await session.readCapacity(lun);
  });
}

/**
 * The first two bytes of a LUN's address, as a number. QEMU sends its LUN number as these bytes, and ignores
 * the target's form of addresses.
 *
 * @throws as {@link requireLun}.
 */
export async function readQemuLun(address: LunAddress, chap: Credentials | undefined): Promise<number> {
  return await withSession(address, chap, async (session) => {
    const entry = (await session.reportLuns()).find(({ lun }) => lun === address.lun);
    if (entry === undefined) throw noDisk(address);
    return Number.parseInt(entry.raw.slice(0, 4), 16);
  });
}

function noDisk(address: LunAddress): PluginError {
  return new PluginError(
    'NotAnImage',
    `There is no disk at ${formatLun(address)}. Check the number of the LUN, and that the array allows ${readInitiatorName()} to use it.`,
  );
}

async function withSession<T>(
  address: LunAddress,
  chap: Credentials | undefined,
  ask: (session: Session) => Promise<T>,
): Promise<T> {
  const { portal, target } = address;
  const options = {
    portal,
    initiatorName: readInitiatorName(),
    timeout,
    ...(chap === undefined ? {} : { chap }),
  };
  try {
    await using session = await login({ ...options, target });
    return await ask(session);
  } catch (error) {
    if (error instanceof PluginError) throw error;
    if (error instanceof IscsiError && error.kind === 'no-such-target')
      await reportSimilarTarget(address, options);
    const mistake = findTargetNameMistake(target);
    const name = formatLun(address) + (mistake === undefined ? '' : `, whose target ${mistake},`);
    throw toFailure(error, name, options.initiatorName);
  }
}

/** Reports a target whose name differs only in capitals, because most targets are case-sensitive. */
async function reportSimilarTarget(address: LunAddress, options: ConnectionOptions): Promise<void> {
  const offered = await discoverTargets(options).catch(() => []);
  const meant = offered.find(({ name }) => name.toLowerCase() === address.target.toLowerCase());
  if (meant === undefined) return;
  throw new PluginError(
    'ImageMissing',
    `There is no target ${address.target}, but one that differs only in capitals. Use ${formatLun({ ...address, target: meant.name })}.`,
  );
}

function toFailure(error: unknown, name: string, initiatorName: string): Error {
  const why = `The disk ${name} cannot be reached: ${messageOf(error)}`;
  const options = { cause: error };
  switch (error instanceof IscsiError ? error.kind : undefined) {
    case 'hostname':
      return connectionError('hostname', `${why}; check the name, and this host's name servers.`, options);
    case 'refused':
    case 'timeout':
    case 'unreachable':
    case 'closed':
      return connectionError(
        'connection',
        `${why}; check the portal, the storage network, and that the array runs.`,
        options,
      );
    case 'authentication':
      return connectionError(
        'authentication',
        `${why}. Check the file in credentials=, and that the array admits ${initiatorName}.`,
        options,
      );
    default:
      return new PluginError('ImageMissing', `${why}; check the target and the number of the LUN.`, options);
  }
}
