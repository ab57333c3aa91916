import { readFileSync, statSync } from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import { decodeLeniently } from '../../src/typed-text.ts';

/** The name and password of this host on a server. */
export interface Credentials {
  readonly user: string;
  readonly secret: string;
}

/**
 * Reads a file with the lines `username=` and `password=`, in the format of mount.cifs(8). URIs contain no
 * secrets, because logs and volume plugins store URIs.
 *
 * @throws PluginError `CredentialsUnusable`, also if other users than root can read the file.
 */
export function readCredentials(file: string): Credentials {
  const fail = (why: string): PluginError =>
    new PluginError(
      'CredentialsUnusable',
      `The file ${file} with the name and password for a disk ${why}. It needs the lines username=... and password=..., and the mode 0600.`,
    );
  let text: string;
  try {
    if ((statSync(file).mode & 0o077) !== 0) throw fail('can be read by others than root');
    text = decodeLeniently(readFileSync(file));
  } catch (error) {
    if (error instanceof PluginError) throw error;
    throw fail(`cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
  // The first line of a key counts. Other lines may be in any encoding.
  const [user, secret] = ['username', 'password'].map((key) => {
    const value = new RegExp(`^${key}=(.+)$`, 'm').exec(text)?.[1];
    if (value?.includes('\ufffd')) throw fail(`has a ${key} that is not in UTF-8`);
    return value;
  });
  if (user === undefined || secret === undefined) throw fail('lacks one of the two');
  return { user, secret };
}
