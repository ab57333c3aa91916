/** Finds the images of an SR on LVM, such as LVMoISCSI: the logical volumes `VHD-<uuid>`, `QCOW2-<uuid>` and `LV-<uuid>` (raw). */

import { existsSync, realpathSync, rmSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { CommandError, run } from '../../src/commands/run.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { readLines } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { type Qcow2Header, readQcow2Header } from '../qcow2/header.ts';
import { scanVhds } from '../vhd/scan.ts';
import { findMissingVhdUtil } from '../vhd/vhd-util.ts';
import type { ForeignImage, ForeignImages, UnknownImage } from './drivers/image.ts';

/** Prefixes of the names of such volumes. */
const vhdPrefix = 'VHD-';
const rawPrefix = 'LV-';
/** XCP-ng uses qcow2 for disks above 2040 GiB, and for others by choice. */
const qcow2Prefix = 'QCOW2-';
/** Other volumes of such SRs: metadata, and records of changed blocks. */
const noImages = /^MGT$|\.cbtlog$/;
/** Tags of sm (lvutil.py, journaler.py): a raw image without a disk, and the journal of an unfinished change. */
const hiddenTag = 'hidden';
const journalTag = 'journaler';

/**
 * Whether logical volumes may be activated. `all` requires that no host uses their SR. `unless-used` activates them only if the group has
 * no active volume, because otherwise this host may use their SR.
 */
export type Activation = 'all' | 'unless-used' | 'none';

/** A logical volume. */
interface LogicalVolume {
  readonly name: string;
  readonly size: bigint;
  readonly tags: readonly string[];
}

/**
 * Finds the images in a volume group. Its volumes may be inactive.
 *
 * @throws PluginError `VolumeGroupMissing`, `ImageDamaged` if the SR has an unfinished change; as scanVhds.
 */
export async function findInVolumeGroup(group: string, activation: Activation): Promise<ForeignImages> {
  const volumes = (await listVolumes(group)).filter(({ name }) => !noImages.test(name));
  const journal = volumes.find(({ tags }) => tags.includes(journalTag));
  if (journal !== undefined) {
    throw new PluginError(
      'ImageDamaged',
      `The SR in ${group} has an unfinished change of its images (${journal.name}). Plug and unplug it once, and repeat the command.`,
    );
  }
  const hasVhds = volumes.some(({ name }) => name.startsWith(vhdPrefix));
  const missing = hasVhds ? findMissingVhdUtil() : undefined;
  const vhds = new Map(
    (hasVhds && missing === undefined ? await scanVhds(`${vhdPrefix}*`, group) : []).map((each) => [
      each.name,
      each,
    ]),
  );
  const qcow2s = volumes.filter(({ name }) => name.startsWith(qcow2Prefix));
  const headers = await readHeaders(group, qcow2s, activation);
  const found = volumes.map((volume): ForeignImage | UnknownImage => {
    const { name, size, tags } = volume;
    const file = join('/dev', group, name);
    if (name.startsWith(qcow2Prefix)) return describeQcow2(group, volume, headers.get(name), volumes);
    if (name.startsWith(rawPrefix)) {
      const isHidden = tags.includes(hiddenTag);
      return { name: uuidOf(name), file, format: 'raw', size, used: size, parent: undefined, isHidden };
    }
    if (missing !== undefined && name.startsWith(vhdPrefix)) return { name, why: missing.message };
    const vhd = vhds.get(name);
    if (vhd === undefined) return { name, why: 'it is no VHD-, QCOW2- or LV- volume' };
    if ('error' in vhd) return { name, why: `vhd-util cannot read it (${vhd.error})` };
    return {
      ...vhd,
      name: uuidOf(name),
      file,
      format: 'vhd',
      parent: vhd.parent === undefined ? undefined : join('/dev', group, vhd.parent),
    };
  });
  return {
    images: found.flatMap((each) => ('format' in each ? [each] : [])),
    unknown: found.flatMap((each) => ('why' in each ? [each] : [])),
  };
}

/**
 * Reads the headers of qcow2 images. The result of an unreadable one is the reason. If a plan must not activate volumes, inactive ones are
 * omitted.
 */
async function readHeaders(
  group: string,
  volumes: readonly LogicalVolume[],
  activation: Activation,
): Promise<ReadonlyMap<string, Qcow2Header | string>> {
  const headers = new Map<string, Qcow2Header | string>();
  const files = volumes.map(({ name }) => join('/dev', group, name));
  const read = async (): Promise<void> => {
    for (const file of files.filter((each) => existsSync(each))) {
      try {
        headers.set(basename(file), readQcow2Header(realpathSync(file)));
      } catch (error) {
        headers.set(basename(file), messageOf(error));
      }
    }
  };
  try {
    const isUsed = existsSync(join('/dev', group));
    const mayActivate = activation === 'all' || (activation === 'unless-used' && !isUsed);
    await (mayActivate ? whileActive(group, files, read) : read());
  } catch (error) {
    // A plan does not need these headers.
    if (activation === 'all' || !(error instanceof CommandError)) throw error;
  }
  return headers;
}

function describeQcow2(
  group: string,
  { name, size, tags }: LogicalVolume,
  header: Qcow2Header | string | undefined,
  volumes: readonly LogicalVolume[],
): ForeignImage | UnknownImage {
  if (typeof header === 'string') return { name, why: header };
  const backing = header?.backing?.name;
  // Device-mapper doubles the hyphens in names: /dev/mapper/VG-QCOW2--UUID.
  const named = backing?.replaceAll('--', '-');
  const parent = volumes.find((each) => named?.endsWith(each.name))?.name ?? backing;
  return {
    name: uuidOf(name),
    file: join('/dev', group, name),
    format: 'qcow2',
    size: header?.size ?? size,
    used: size,
    parent: parent === undefined ? undefined : resolve('/dev', group, parent),
    isHidden: header?.isHidden === true || tags.includes(hiddenTag),
    innerSnapshots: header?.snapshots ?? 0,
  };
}

/**
 * Activates the inactive ones of some volumes, read-only, for the duration of an action.
 *
 * Only one process may do so at a time. If a process is killed, the next one deactivates its volumes. Otherwise, their SR could not write
 * to them.
 *
 * @throws CommandError.
 */
export async function whileActive<T>(
  group: string,
  files: readonly string[],
  use: () => Promise<T>,
): Promise<T> {
  const note = join(hostPaths.run, 'import', `${group}.active`);
  const left = readLines(note).filter((name) => name !== '' && existsSync(join('/dev', name)));
  const inactive = files.filter((file) => !existsSync(file)).map((file) => file.slice('/dev/'.length));
  const own = [...left, ...inactive];
  if (own.length === 0) return await use();
  makeHostFolder(dirname(note));
  writeFileAtomically(note, own.join('\n'));
  const readOnly = `activation{read_only_volume_list=["${group}"]}`;
  try {
    if (inactive.length > 0) await run('lvchange', ['--config', readOnly, '-a', 'y', ...inactive]);
    faultPoint('import.active');
    return await use();
  } finally {
    await run('lvchange', ['-a', 'n', ...own]);
    rmSync(note);
  }
}

async function listVolumes(group: string): Promise<readonly LogicalVolume[]> {
  try {
    const what = ['--noheadings', '--units', 'b', '--nosuffix', '-o', 'lv_name,lv_size,lv_tags'];
    const { stdout } = await run('lvs', [...what, group]);
    return stdout.split('\n').flatMap((line) => {
      const [name, size, tags = ''] = line.trim().split(/\s+/);
      return name === undefined || size === undefined
        ? []
        : [{ name, size: BigInt(size), tags: tags.split(',') }];
    });
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new PluginError(
      'VolumeGroupMissing',
      `This host cannot list the volume group ${group} (to name a folder, write its absolute path): ${error.message}`,
      { cause: error },
    );
  }
}

function uuidOf(name: string): string {
  return name.replace(/^(VHD|LV|QCOW2)-/, '');
}
