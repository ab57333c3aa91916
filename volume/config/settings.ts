/** Settings of the product on this host. */
import { closeSync, constants, openSync, readSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import { nearest } from '../../src/nearest.ts';
import { readText } from '../../src/proc.ts';
import { decodeLeniently, nameCharacter } from '../../src/typed-text.ts';

/** The content of the settings file. */
export interface Settings {
  /**
   * `required_cluster_stack`: the answer of Plugin.Query. With `corosync`, xapi plugs an SR only if xapi's own cluster daemon reports quorum.
   * XCP-ng has no such clusters, so the default there is `none`. Set `none` on other toolstacks without that daemon.
   */
  readonly requiredClusterStack: readonly string[];
  /** `collection_rate`: the maximum of MiB a second that this host's garbage collection writes. Undefined for no limit. */
  readonly collectionRate: number | undefined;
  /** The parts of the file that have no effect. */
  readonly mistakes: readonly Mistake[];
}

/** A part of the settings file that has no effect. */
export interface Mistake {
  /** Names the file, and the line if there is one. */
  readonly found: string;
  readonly fix: string;
}

const keys = {
  required_cluster_stack: { form: /^(?:corosync|none)$/, values: 'corosync or none' },
  collection_rate: { form: /^[1-9]\d{0,5}$/, values: 'a whole number from 1 to 999999, in MiB a second' },
} as const;
type Key = keyof typeof keys;

/** A file with more bytes or mistakes is another file under this name. */
const maxBytes = 16 * 1_048_576;
const maxMistakes = 5;

/**
 * Reads the settings: lines `key = value`, and comments after `#`. The last valid line of a key counts.
 *
 * A bad file is no error, because xapi loses the type of our SRs if Plugin.Query fails. Bad lines are skipped.
 */
export function readSettings(file: string = hostPaths.settings): Settings {
  const { values, mistakes } = readValues(file);
  const { required_cluster_stack: stack, collection_rate: rate } = values;
  return {
    requiredClusterStack: stack === undefined ? usualClusterStack() : stack === 'none' ? [] : [stack],
    collectionRate: rate === undefined ? undefined : Number(rate),
    mistakes,
  };
}

/** Formats a mistake and its fix as sentences. */
export function describeMistake({ found, fix }: Mistake): string {
  return `${found}. To fix it, ${fix}.`;
}

interface Values {
  readonly values: Readonly<Partial<Record<Key, string>>>;
  readonly mistakes: readonly Mistake[];
}

function readValues(file: string): Values {
  const ignored = (why: string): Values => ({
    values: {},
    mistakes: [
      { found: `${file} is ignored: ${why}`, fix: 'replace it by a readable text file, or remove it' },
    ],
  });
  let bytes: Uint8Array;
  try {
    bytes = readStart(file, maxBytes + 1);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return { values: {}, mistakes: [] };
    return ignored(code === 'EISDIR' ? 'it is a folder' : `it cannot be read (${code})`);
  }
  if (bytes.length > maxBytes) return ignored(`it has more than ${maxBytes} bytes`);
  return parseLines(decodeLeniently(bytes), file);
}

/** Does not wait for a pipe, and does not read a device without end. */
function readStart(file: string, limit: number): Uint8Array {
  const descriptor = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  try {
    const buffer = Buffer.allocUnsafeSlow(limit);
    let length = 0;
    for (let count = 1; count > 0 && length < limit; length += count) {
      count = readSync(descriptor, buffer, length, limit - length, null);
    }
    return buffer.subarray(0, length);
  } finally {
    closeSync(descriptor);
  }
}

function parseLines(text: string, file: string): Values {
  const values: Partial<Record<Key, string>> = {};
  const mistakes: Mistake[] = [];
  for (let [start, number] = [0, 1]; start < text.length; number += 1) {
    const end = text.indexOf('\n', start) + 1 || text.length;
    const line = text.slice(start, end).replace(/#.*/, '');
    start = end;
    if (line.trim() === '') continue;
    const [, key = '', value = ''] = /^(\w+)\s*=\s*(.*)$/s.exec(line.trim()) ?? [];
    if (isKey(key) && keys[key].form.test(value)) values[key] = value;
    else if (mistakes.length < maxMistakes) {
      const { found, fix } = explain(line, key);
      mistakes.push({ found: `${file}, line ${number}, is ignored: ${found}`, fix });
    }
  }
  return { values, mistakes };
}

function isKey(word: string): word is Key {
  return Object.hasOwn(keys, word);
}

/** Does not quote the line, because the file may be another one, with secrets. */
function explain(line: string, key: string): Mistake {
  const odd = /[^\s!-~]/u.exec(line);
  const character = odd === null ? undefined : `it has ${nameCharacter(line, odd.index)}`;
  if (isKey(key))
    return { found: character ?? `the value of ${key} is invalid`, fix: `write ${keys[key].values}` };
  const meant = nearest(/\w[\w-]*/.exec(line)?.[0] ?? '', Object.keys(keys));
  return {
    found: character ?? (key === '' ? 'it is not KEY = VALUE' : 'its key is unknown'),
    fix: `write ${(meant === undefined ? Object.keys(keys) : [meant]).map((each) => `${each} = VALUE`).join(' or ')}`,
  };
}

function usualClusterStack(): readonly string[] {
  return /^PRODUCT_BRAND='?XCP-ng\b/m.test(readText(hostPaths.inventory) ?? '') ? [] : ['corosync'];
}
