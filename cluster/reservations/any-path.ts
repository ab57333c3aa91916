import { PluginError } from '../../src/smapi/errors.ts';
import type { LunPath } from './lun-path.ts';

/**
 * Runs an action by the first path that answers. An error of the LUN itself counts more than a silent path.
 *
 * @throws PluginError `LunSilent` if none answers.
 */
export async function byAnyPath<T>(
  paths: readonly LunPath[],
  action: (path: LunPath) => Promise<T>,
): Promise<T> {
  const errors: unknown[] = [];
  for (const path of paths) {
    try {
      return await action(path);
    } catch (error) {
      if (error instanceof PluginError && error.name !== 'LunSilent') throw error;
      errors.push(error);
    }
  }
  throw silent(errors[0]);
}

/** Milliseconds after which the next path is tried too. */
const headStart = 500;

/**
 * Does the same without waiting for a dead path. The action may run by several paths at once, and may end later by a slow one.
 *
 * @throws PluginError as {@link byAnyPath}.
 */
export function byFastestPath<T>(
  paths: readonly LunPath[],
  action: (path: LunPath) => Promise<T>,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const errors: unknown[] = [];
  let next = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const stop = (): void => {
    clearTimeout(timer);
    next = paths.length;
  };
  const tryNext = (): void => {
    clearTimeout(timer);
    const path = paths[next++];
    if (path === undefined) return;
    if (next < paths.length) timer = setTimeout(tryNext, headStart);
    action(path).then(resolve, (error: unknown) => {
      if (error instanceof PluginError && error.name !== 'LunSilent') reject(error);
      else if (errors.push(error) === paths.length) reject(silent(errors[0]));
      else tryNext();
    });
  };
  if (paths.length === 0) reject(silent(undefined));
  tryNext();
  return promise.finally(stop);
}

/** The error of a LUN that does not answer. */
export function silent(cause: unknown): PluginError {
  const why = cause instanceof Error ? cause.message : 'this host has no path to it';
  return new PluginError('LunSilent', `The LUN does not answer: ${why}.`, { cause });
}
