import { nativeFile } from '../addon.ts';

/**
 * The environment variables that load libraries of ours into a command, before its own libraries.
 *
 * @param names of their files.
 * @throws PluginError `AddonMissing`.
 */
export function preload(...names: readonly string[]): Readonly<Record<string, string>> {
  const files = names.map((name) => nativeFile(name)).join(':');
  // The first variable is for programs of the host. The second is for programs of the package, which ignore the first.
  return { LD_PRELOAD: files, GFS2_SR_PRELOAD: files };
}

/** Each command that writes to an SR needs this library; see posix/flush-lun.cc. */
export const flushLun = 'flush_lun.so';
