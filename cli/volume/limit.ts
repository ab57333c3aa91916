import { limitKinds } from '../../datapath/running/index.ts';
import { isUuid } from '../../src/uuid.ts';
import { limitsOf } from '../../volume/catalog/limit-keys.ts';
import { changeLimits, type LimitChanges } from '../../volume/volumes/limits.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import { describeLimits, limitsToJson, parseLimit } from '../text/limits.ts';
import type { Terminal } from '../text/terminal.ts';
import { findInSrs } from './find.ts';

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
  const { sr, row } = await findInSrs(key);
  const limits =
    Object.keys(changes).length === 0 ? limitsOf(row.keys) : await changeLimits(sr, key, changes);
  if (flags.has('json')) printJson({ sr: sr.uuid, uuid: key, limits: limitsToJson(limits) });
  else print(`The limits of the volume ${key}: ${describeLimits(limits) || 'none'}.`);
}
