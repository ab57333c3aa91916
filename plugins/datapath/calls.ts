/** The calls of all datapath plugins. Only their drivers differ. */
import { release } from 'node:os';
import {
  type ActivationMode,
  type ActivationRecord,
  isRecorded,
  listRecords,
  SchemeChanged,
} from '../../datapath/disks/activation-state.ts';
import type { CopyKind } from '../../datapath/disks/copies.ts';
import { canXapiConnectNbd, implementationsFor } from '../../datapath/disks/dom0-devices.ts';
import { isCopy, isDom0, moveOf } from '../../datapath/disks/domains.ts';
import { type Disk, type DiskDriver, diskOf } from '../../datapath/disks/driver.ts';
import { delaysActivation, delaysRelease, waitForGuest } from '../../datapath/disks/guest-wait.ts';
import { withIdentity } from '../../datapath/disks/identity.ts';
import type { Location } from '../../datapath/disks/location.ts';
import { parseRemoteExport } from '../../datapath/disks/remote-export.ts';
import { qcow2FileDriver } from '../../datapath/qcow2+file/driver.ts';
import { type Address, atRunningAddress } from '../../datapath/schemes/address.ts';
import type { Scheme } from '../../datapath/schemes/index.ts';
import packageJson from '../../package.json' with { type: 'json' };
import { PluginError } from '../../src/smapi/errors.ts';
import type { Plugin, Result } from '../../src/smapi/interface.ts';
import { followDisk } from './moved-disks.ts';

/** The calls of a datapath. Each one loads its modules when it runs. */
export function datapathPlugin(scheme: Scheme): Plugin {
  return scheme.withDriver((driver) => callsOf(scheme, driver));
}

function callsOf<R extends ActivationRecord, Server>(scheme: Scheme, driver: DiskDriver<R, Server>): Plugin {
  return {
    'Plugin.query': async () => () =>
      describePlugin(driver, [
        ...(driver.takeConnection === undefined ? [] : ['VDI_MIRROR_IN']),
        // Without this feature, xapi would not call open and close.
        ...(driver.servesVolumes === true ? ['NONPERSISTENT'] : []),
      ]),
    'Plugin.diagnostics': async () => async () => await diagnose(driver),

    /** A VM starts. If the disk is not persistent, the VM writes to a new clone of it. */
    'Datapath.open': async () => {
      const { beginBoot } = await import('../../volume/activation/reset-on-boot.ts');
      return async ({ uri, persistent }) => {
        const disk = parseDisk(driver, uri);
        await driver.check(disk);
        await beginBoot(disk, persistent);
      };
    },

    /**
     * Answers where the disk will be when it is active. Changes nothing, so several hosts may call it at
     * once, and without a preceding open.
     */
    'Datapath.attach':
      async () =>
      async ({ uri, domain }) => {
        const attempt = () =>
          followDisk({ scheme, uri }, domain, false, (address) => attach(address, domain));
        return await waitForGuest(domain, delaysActivation, attempt);
      },

    'Datapath.activate': activate(scheme, 'read-write'),
    'Datapath.activate_readonly': activate(scheme, 'read-only'),
    ...(driver.takeConnection === undefined ? {} : { 'Datapath.import_activate': importActivate(driver) }),
    'Datapath.deactivate': async () => {
      const { releaseDisk } = await import('../../datapath/release.ts');
      return async ({ uri, domain }) =>
        await waitForGuest(domain, delaysRelease, () =>
          withRunning({ scheme, uri }, (own, disk) => releaseDisk(own, disk, domain)),
        );
    },
    /** Work that cannot be completed now ends by itself. */
    'Datapath.detach': async () => {
      const { detachDisk } = await import('../../datapath/release.ts');
      return async ({ uri, domain }) =>
        await withRunning({ scheme, uri }, (own, disk) => detachDisk(own, disk, domain));
    },
    /** The VM is off. Destroys the clone of a disk that is not persistent. */
    'Datapath.close': async () => {
      const { endBoot } = await import('../../volume/activation/reset-on-boot.ts');
      return async ({ uri }) => await endBoot(parseDisk(driver, uri));
    },

    /** Copies the whole disk and ignores the block list, so the target equals the disk regardless of its old content. */
    'Data.copy': copy(scheme, 'copy'),
    'Data.mirror': copy(scheme, 'mirror'),
    // A copy that was begun for a raw volume runs in a process of QEMU.
    ...(driver.copying === undefined && driver.servesVolumes === true
      ? callsOnCopies(qcow2FileDriver)
      : callsOnCopies(driver)),
  };
}

/** The calls on existing copies. They name no disk. */
export function callsOnCopies<R extends ActivationRecord, Server>(driver: DiskDriver<R, Server>): Plugin {
  return {
    'Data.stat': async () => {
      const { describeCopy } = await import('../../datapath/copying.ts');
      return async ({ operation }) => await describeCopy(driver, operation);
    },
    'Data.cancel': async () => {
      const { cancelCopying } = await import('../../datapath/copying.ts');
      return async ({ operation }) => await cancelCopying(driver, operation);
    },
    'Data.destroy': async () => {
      const { forgetCopying } = await import('../../datapath/copying.ts');
      return async ({ operation }) => await forgetCopying(driver, operation);
    },
    'Data.ls': async () => {
      const { listOperations } = await import('../../datapath/copying.ts');
      return listOperations;
    },
  };
}

/** Runs a function with the driver and the disk of an address. */
function withDisk<T>(
  { scheme, uri }: Address,
  work: <R extends ActivationRecord, Server>(driver: DiskDriver<R, Server>, disk: Disk) => T,
): T {
  return scheme.withDriver((driver) => work(driver, parseDisk(driver, uri)));
}

/** The same for a disk that may run under another scheme. */
async function withRunning<T>(
  given: Address,
  work: <R extends ActivationRecord, Server>(driver: DiskDriver<R, Server>, disk: Disk) => Promise<T>,
): Promise<T> {
  return await atRunningAddress(given, (address) => withDisk(address, work));
}

/** The kernel cannot copy a disk that it serves. So such a volume first gets an overlay, and with that a process. */
function copy(scheme: Scheme, kind: CopyKind): NonNullable<Plugin['Data.mirror']> {
  return async () => {
    const { beginCopying } = await import('../../datapath/copying.ts');
    return async ({ uri, remote }) => {
      parseRemoteExport(remote);
      return await withRunning({ scheme, uri }, async (driver, disk) => {
        if (driver.copying === undefined) {
          const { serveByProcess } = await import('../../volume/activation/serve-by-process.ts');
          if (await serveByProcess(disk)) throw new SchemeChanged(disk.path);
        }
        return await beginCopying(driver, disk, kind, remote);
      });
    };
  };
}

async function attach(address: Address, domain: string): Promise<Result<'Datapath.attach'>> {
  return await withDisk(address, async (driver, disk) => {
    await driver.check(disk);
    const all = withIdentity(disk, await driver.listImplementations(disk));
    return { implementations: implementationsFor(domain, all, () => canXapiConnectNbd(driver, disk)) };
  });
}

function activate(scheme: Scheme, mode: ActivationMode): NonNullable<Plugin['Datapath.activate']> {
  return async () => {
    const { activateDisk } = await import('../../datapath/activation.ts');
    const activateAt = (address: Address, domain: string): Promise<void> =>
      withDisk(address, async (driver, disk) => {
        const move = moveOf(domain);
        if (move === undefined) await finishMove(driver, disk, domain);
        await activateDisk(driver, disk, domain, mode);
        if (move !== undefined && isCopy(domain) && mode === 'read-write') {
          const { recordCopied } = await import('../../volume/activation/move-halves.ts');
          await recordCopied(disk, move);
        }
      });
    return async ({ uri, domain }) =>
      await waitForGuest(domain, delaysActivation, () =>
        atRunningAddress({ scheme, uri }, (first) =>
          followDisk(first, domain, true, (address) => activateAt(address, domain)),
        ),
      );
  };
}

/**
 * Completes a move before a VM starts on its disk, because xapi may have failed to make the last calls of the
 * move.
 */
async function finishMove<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  domain: string,
): Promise<void> {
  if (isRecorded(disk.key)) {
    // An activation for dom0 does not mean that the move is over.
    if (isDom0(domain)) return;
    const { releaseFromMoves } = await import('../../datapath/release.ts');
    await releaseFromMoves(driver, disk);
  }
  if (disk.move !== undefined) {
    const { completeDisk } = await import('../../volume/activation/move-halves.ts');
    await completeDisk(disk, disk.move);
  }
}

/** For mirrors from tapdisks of other SRs. xapi passes their connection. */
function importActivate<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
): NonNullable<Plugin['Datapath.import_activate']> {
  return async () => {
    const { openToConnection } = await import('../../datapath/copying.ts');
    return async ({ uri, domain }) => {
      const disk = parseDisk(driver, uri);
      const move = moveOf(domain);
      if (move !== undefined) {
        const { recordWritten } = await import('../../volume/activation/move-halves.ts');
        await recordWritten(disk, move);
      }
      return await openToConnection(driver, disk);
    };
  };
}

/** @throws PluginError `BadUri`, also for a sharable disk if the driver supports only one writing host. */
function parseDisk<R extends ActivationRecord, Server>(driver: DiskDriver<R, Server>, uri: string): Disk {
  const disk = diskOf(driver, uri);
  if (!disk.sharable || driver.isSharable) return disk;
  throw new PluginError(
    'BadUri',
    `The URI ${uri} names a sharable disk, but only one host can write to an image of ${driver.scheme}. Use a raw image.`,
  );
}

/**
 * Describes a datapath for Plugin.query.
 *
 * @param features the features that xapi checks on a datapath.
 */
export function describePlugin(
  { scheme, title, description }: Pick<Location, 'scheme' | 'title' | 'description'>,
  features: readonly string[] = [],
): Result<'Plugin.query'> {
  return {
    plugin: scheme,
    name: title,
    description,
    vendor: 'The gfs2-iscsi-sr project',
    copyright: packageJson.license,
    version: packageJson.version,
    required_api_version: '5.0',
    features,
    configuration: {},
    required_cluster_stack: [],
  };
}

/** The first line of a datapath's diagnostics. */
export function describeVersions(scheme: string): string {
  return `${scheme} ${packageJson.version}, Node ${process.version}, Linux ${release()}`;
}

/**
 * Versions, and the disks that are active here. Shows the paths of images, but only the number of domains.
 */
async function diagnose<R extends ActivationRecord, Server>(driver: DiskDriver<R, Server>): Promise<string> {
  const disks = listRecords(driver.isRecord).map(({ record }) => {
    const access = `${record.mode}${record.sharable ? ', sharable' : ''}`;
    return `${record.path}: ${driver.describeServer(record, access)}, ${record.domains.length} domain(s)`;
  });
  const { describeFreeSpaceWatch } = await import('../../datapath/free-space/describe.ts');
  return [
    describeVersions(driver.scheme),
    ...(await driver.describeHost()),
    ...disks,
    ...(driver.pausing === undefined ? [] : describeFreeSpaceWatch()),
  ].join('\n');
}
