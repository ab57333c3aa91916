import type { AttachedSr } from '../../volume/attached/attached.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import { attachedSrs, findSr } from './find.ts';

/**
 * Reads the arguments of a command for one SR: its name, and flags in any position.
 *
 * @param known the flags' names, such as `json`.
 * @returns the SR.
 * @throws UsageError; and the errors of {@link findSr}.
 */
export function readSrArguments<F extends string>(
  args: readonly string[],
  known: readonly F[],
): { readonly sr: AttachedSr; readonly flags: ReadonlySet<F> } {
  const { names, flags } = splitArguments(args, known);
  const [named, ...others] = names;
  if (named === undefined || others.length > 0) {
    throw new UsageError('one SR must be named, by its uuid, the beginning of that, or its name');
  }
  return { sr: findSr(named), flags };
}

/**
 * Reads the arguments of a command for the named SRs, or for all attached SRs.
 *
 * @throws as {@link readSrArguments}.
 */
export function readSrsArguments<F extends string>(
  args: readonly string[],
  known: readonly F[],
): { readonly srs: readonly AttachedSr[]; readonly flags: ReadonlySet<F> } {
  const { names, flags } = splitArguments(args, known);
  return { srs: names.length === 0 ? attachedSrs() : names.map(findSr), flags };
}

function splitArguments<F extends string>(
  args: readonly string[],
  known: readonly F[],
): { readonly names: readonly string[]; readonly flags: ReadonlySet<F> } {
  const { flags, words } = readOptions(args, [], known);
  const given: ReadonlySet<string> = flags;
  if (given.has('yes') && given.has('dry-run'))
    throw new UsageError('--yes and --dry-run exclude each other');
  return { names: words, flags };
}
