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
  const options = Object.fromEntries(names.map((name) => [name, { type: 'string' }] as const));
  const { tokens, positionals } = parseArgs({ args: [...args], options, strict: false, tokens: true });
  const [values, given]: [Partial<Record<Name, string>>, Set<Flag>] = [{}, new Set()];
  for (const token of tokens) {
    if (token.kind !== 'option') continue;
    const { rawName, value, inlineValue, index } = token;
    const [name, flag] = [
      names.find((each) => `--${each}` === rawName),
      flags.find((each) => `--${each}` === rawName),
    ];
    if (name !== undefined) {
      if (value === undefined || (!inlineValue && /^-./.test(value)))
        throw new UsageError(`${rawName} needs a value`);
      values[name] = value;
    } else if (flag === undefined) throw unknown(args[index]?.split('=')[0] ?? rawName);
    else if (value !== undefined) throw new UsageError(`${rawName} takes no value`);
    else given.add(flag);
  }
  return { values, flags: given, words: positionals };
}

/**
 * The same for a command that has only flags.
 *
 * @throws UsageError
 */
export function readFlags<Flag extends string>(
  args: readonly string[],
  known: readonly Flag[],
): ReadonlySet<Flag> {
  const { flags, words } = readOptions(args, [], known);
  if (words[0] !== undefined) throw unknown(words[0]);
  return flags;
}

function unknown(word: string): UsageError {
  return new UsageError(`"${word}" means nothing here`);
}
