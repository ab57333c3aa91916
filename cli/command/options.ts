import { parseArgs } from 'node:util';
import { UsageError } from './index.ts';

/** What a command line says. */
export interface Options<Name extends string, Flag extends string> {
  /** What was given behind an option, such as `host1` behind `--name`. */
  readonly values: Readonly<Partial<Record<Name, string>>>;
  readonly flags: ReadonlySet<Flag>;
  /** All other words. */
  readonly words: readonly string[];
}

/**
 * Reads options that may stand between other words, as `--name VALUE` or `--name=VALUE`. The last value of an
 * option counts.
 *
 * @param names the options with a value, without their dashes.
 * @param flags those without one.
 * @throws UsageError for an option that is unknown.
 */
export function readOptions<Name extends string, Flag extends string = never>(
  args: readonly string[],
  names: readonly Name[],
  flags: readonly Flag[] = [],
): Options<Name, Flag> {
  const options = Object.fromEntries([
    ...names.map((name) => [name, { type: 'string' }] as const),
    ...flags.map((flag) => [flag, { type: 'boolean' }] as const),
  ]);
  const { values, positionals } = parse(args, options);
  const given = names.flatMap((name) => {
    const value = values[name];
    return typeof value === 'string' ? [[name, value] as const] : [];
  });
  return {
    values: Object.fromEntries(given) as Partial<Record<Name, string>>,
    flags: new Set(flags.filter((flag) => values[flag] === true)),
    words: positionals,
  };
}

function parse(
  args: readonly string[],
  options: Readonly<Record<string, { readonly type: 'string' | 'boolean' }>>,
) {
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true });
  } catch (error) {
    // Without its advice about words that begin with a dash.
    throw new UsageError((error as Error).message.split(/\.\s/, 1)[0]);
  }
}
