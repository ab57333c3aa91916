import { type DiskLimits, limitKinds } from '../../datapath/running/index.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { isUuid } from '../../src/uuid.ts';
import type { AttachedSr } from '../../volume/attached/attached.ts';
import { limitsOf } from '../../volume/catalog/limit-keys.ts';
import { findVolume } from '../../volume/catalog/volumes.ts';
import { readCatalog } from '../../volume/store/catalog.ts';
import { changeLimits, type LimitChanges } from '../../volume/volumes/limits.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import { attachedSrs } from '../sr/find.ts';
import { describeLimits, limitsToJson, parseLimit } from '../text/limits.ts';
import type { Terminal } from '../text/terminal.ts';

/** `gfs2-sr volume limit` */
export async function limit(args: readonly string[], { print, printJson }: Terminal): Promise<void> {
  const { values, flags, words } = readOptions(args, limitKinds, ['json']);
  const key = words[0]?.trim().toLowerCase() ?? '';
  if (!isUuid(key) || words.length > 1) {
    throw new UsageError('one volume must be named, by its uuid, and a size has no space, as in 50MiB');
  }
  const changes: LimitChanges = Object.fromEntries(
    limitKinds.flatMap((kind) => {
      const text = values[kind];
      if (text === undefined) return [];
      const value = parseLimit(kind, text);
      if (typeof value === 'string') throw new UsageError(`--${kind} ${JSON.stringify(text)} ${value}`);
      return [[kind, value]];
    }),
  );
  const { sr, stored } = await findStored(key);
  const limits = Object.keys(changes).length === 0 ? stored : await changeLimits(sr, key, changes);
  if (flags.has('json')) printJson({ sr: sr.uuid, uuid: key, limits: limitsToJson(limits) });
  else print(`The limits of the volume ${key}: ${describeLimits(limits) || 'none'}.`);
}

async function findStored(key: string): Promise<{ readonly sr: AttachedSr; readonly stored: DiskLimits }> {
  const failures: string[] = [];
  for (const sr of attachedSrs()) {
    try {
      const row = await readCatalog(sr, ({ database }) => findVolume(database, key));
      if (row !== undefined) return { sr, stored: limitsOf(row.keys) };
    } catch (error) {
      failures.push(`The SR ${sr.uuid} may have it, but cannot be read: ${messageOf(error)}`);
    }
  }
  throw new Error(
    `The volume ${key} was not found in the SRs of this host. ${failures.join(' ') || 'gfs2-sr volume ls lists their volumes.'}`,
  );
}
