/** Disks on other servers. QEMU is the client, with one process for each disk. The disks are raw. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ActivationState } from '../disks/activation-state.ts';
import { type Activation, type Disk, type DiskDriver, newRecord } from '../disks/driver.ts';
import type { FileUri } from '../disks/file-uri.ts';
import { processPaths } from '../disks/paths.ts';
import { hasQemuProcess } from '../disks/process.ts';
import { republishDevice } from '../nbd/disk-device.ts';
import { type BlockNode, diskNode, fileNodeName } from './block-nodes.ts';
import {
  type DiskServer,
  describeServed,
  type ServedRecord,
  servedByQemu,
  startServer,
  stopServer,
} from './disk-server.ts';
import { flushProcess, makeProcessFolder, serveNodes } from './process.ts';

/** The ID of QEMU's object with the password for the server. */
const secretId = 'password';

/** The password for a server, and how it is passed to QEMU. */
interface Secret {
  /** The node's option that refers to the password. */
  readonly option: string;
  /** The encoding of the password. */
  readonly format: 'raw' | 'base64';
  readonly value: string;
}

/** How QEMU reaches a disk. */
export interface Connection {
  /** Options of the node, except its name (qapi/block-core.json of QEMU). */
  readonly node: BlockNode;
  /** Absent if the server requires no password. */
  readonly secret?: Secret;
}

/** The rules for the disks of one protocol. */
export interface RemoteStorage
  extends Pick<
    DiskDriver<RemoteRecord, DiskServer>,
    'scheme' | 'title' | 'description' | 'isSharable' | 'check'
  > {
  /** @throws PluginError `BadUri`. */
  addressOf(uri: string): FileUri;
  connection(disk: Disk): Connection | Promise<Connection>;
}

/** A disk on a server. */
export interface RemoteRecord extends ServedRecord {
  readonly scheme: string;
}

/** The datapath of a protocol. */
export function remoteDriver(storage: RemoteStorage): DiskDriver<RemoteRecord, DiskServer> {
  const driver: DiskDriver<RemoteRecord, DiskServer> = {
    ...servedByQemu,
    ...storage,
    isRecord: (record): record is RemoteRecord => (record as Partial<RemoteRecord>).scheme === storage.scheme,
    describeServer: (record, access) =>
      describeServed(record, record.process && `process ${record.process.pid}`, access),
    async start(activation, state) {
      await storage.check(activation.disk);
      await start(driver, await storage.connection(activation.disk), activation, state);
    },
    publish: ({ key }, _server, { nbd, isLeft }) => republishDevice(key, nbd, isLeft === true),
    async stop(disk, server, record, lossy) {
      await stopServer(disk, server, record, lossy, async (timeout) => {
        await flushProcess(disk.key, server.pid, disk.path, () => rawNode(false), timeout);
      });
    },
  };
  return driver;
}

async function start(
  driver: DiskDriver<RemoteRecord, DiskServer>,
  connection: Connection,
  activation: Activation,
  state: ActivationState<RemoteRecord>,
): Promise<void> {
  const { key, path } = activation.disk;
  const readOnly = activation.mode === 'read-only';
  // These disks have no lock that would show another process.
  if (hasQemuProcess(key)) {
    throw new PluginError('VolumeInUse', `The disk ${path} is in use on this host.`);
  }
  const record = { ...newRecord(activation), scheme: driver.scheme };
  await startServer(driver, activation, state, record, async () => {
    makeProcessFolder(key);
    const nodes = [protocolNode(connection, readOnly), rawNode(readOnly)];
    const pid = await withSecret(key, connection.secret, async (objects) => {
      try {
        return await serveNodes(key, { path, nodes, objects, locks: [] }, readOnly);
      } catch (error) {
        throw withoutDriver(error) ? missingDriver(driver.scheme, error) : error;
      }
    });
    return { pid };
  });
}

/** Whether QEMU lacks the driver of a protocol. Distributions put such drivers into a separate package. */
function withoutDriver(error: unknown): boolean {
  return error instanceof PluginError && error.message.includes("Unknown driver '");
}

function missingDriver(scheme: string, cause: unknown): PluginError {
  return new PluginError(
    'ToolMissing',
    `QEMU on this host has no driver for ${scheme}; install it (on Debian the package qemu-block-extra).`,
    { cause },
  );
}

function protocolNode({ node, secret }: Connection, readOnly: boolean): BlockNode {
  return {
    ...node,
    ...(secret === undefined ? {} : { [secret.option]: secretId }),
    'node-name': fileNodeName(diskNode),
    cache: { direct: true },
    discard: 'unmap',
    'read-only': readOnly,
  };
}

function rawNode(readOnly: boolean): BlockNode {
  return {
    driver: 'raw',
    'node-name': diskNode,
    file: fileNodeName(diskNode),
    cache: { direct: true },
    discard: 'unmap',
    'detect-zeroes': readOnly ? 'off' : 'unmap',
    'read-only': readOnly,
  };
}

/**
 * Passes a secret to QEMU in a file that only root can read, because other users can read QEMU's arguments.
 * Removes the file when the disk is served.
 */
async function withSecret<T>(
  key: string,
  secret: Secret | undefined,
  work: (objects: readonly BlockNode[]) => Promise<T>,
): Promise<T> {
  if (secret === undefined) return await work([]);
  const file = join(processPaths(key).folder, 'secret');
  writeFileSync(file, secret.value, { mode: 0o600 });
  try {
    return await work([{ 'qom-type': 'secret', id: secretId, format: secret.format, file }]);
  } finally {
    rmSync(file, { force: true });
  }
}
