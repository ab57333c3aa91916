/**
 * Lets a read of a call fail, as on a host without free descriptors or memory. `GFS2_SR_FAILING_READ=N` chooses the Nth place in the
 * code that reads. Each read at that place fails, and writes a line to stderr.
 */
import fs from 'node:fs';
import { constants } from 'node:os';
import { linkTarget, readText } from '../../src/proc.ts';

export const failedRead = 'A read fails:';
/** The process may serve another call, or end only after the caller has tried again. */
export const keptLock = 'The call has kept a lock:';

const errors = {
  openSync: 'ENFILE',
  readFileSync: 'ENFILE',
  readdirSync: 'ENFILE',
  readlinkSync: 'ENOMEM',
  statSync: 'ENOMEM',
} as const;

/** Replaces the functions of `node:fs`, if the variable is set. Returns a function that restores them, and reports kept locks. */
export function failRead(): () => void {
  const chosen = Number(process.env.GFS2_SR_FAILING_READ);
  if (Number.isNaN(chosen)) return () => {};
  const places: string[] = [];
  const originals = { ...fs };
  for (const [name, code] of Object.entries(errors)) {
    const original = originals[name as keyof typeof errors] as (...args: unknown[]) => unknown;
    const replacement = (path: unknown, ...rest: unknown[]): unknown => {
      // Modules are loaded by the test's process, and `/` is read before each folder of the host.
      const place = /\.cjs$|^\/$/.test(String(path)) ? undefined : findPlace();
      if (place !== undefined && !places.includes(place)) places.push(place);
      if (place === undefined || place !== places[chosen]) return original(path, ...rest);
      originals.writeSync(2, `${failedRead} ${name} ${String(path)}\n`);
      throw Object.assign(new Error(`${code}: ${name} '${String(path)}'`), {
        code,
        errno: -constants.errno[code],
      });
    };
    Object.assign(fs, { [name]: replacement });
  }
  return () => {
    for (const name of Object.keys(errors) as (keyof typeof errors)[])
      Object.assign(fs, { [name]: originals[name] });
    for (const descriptor of fs.readdirSync('/proc/self/fd')) {
      if (/^lock:/m.test(readText(`/proc/self/fdinfo/${descriptor}`) ?? ''))
        fs.writeSync(2, `${keptLock} ${linkTarget(`/proc/self/fd/${descriptor}`)}\n`);
    }
  };
}

/** The callers of a read. Undefined for the reads of Node itself. */
function findPlace(): string | undefined {
  const frames = new Error().stack?.split('\n').slice(3, 8) ?? [];
  return frames[0]?.includes('node:') ? undefined : frames.join();
}
