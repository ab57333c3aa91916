/**
 * Copies of the CHAP secrets of an SR that is attached at boot. With high availability, xapi starts only after that, so it cannot give the
 * secrets. Only root can read the copies, as with xapi's own database.
 */
import { readFileSync, rmSync } from 'node:fs';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { log } from '../../src/posix/log.ts';
import { listFolder } from '../../src/proc.ts';
import { listStaticVdis } from '../../src/static-vdis.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { isUuid } from '../../src/uuid.ts';

const folder = `${hostPaths.state}/secrets`;

/** Reads a secret from xapi, and saves a copy. If xapi fails, answers the copy. */
export async function readWithCopy(uuid: string, read: (uuid: string) => Promise<string>): Promise<string> {
  if (!isUuid(uuid)) return await read(uuid);
  const file = `${folder}/${uuid}`;
  const copy = listFolder(folder).includes(uuid) ? readFileSync(file, 'utf8') : undefined;
  const secret = await read(uuid).catch((error: Error) => copy ?? Promise.reject(error));
  if (secret !== copy) {
    makeHostFolder(folder);
    writeFileAtomically(file, secret);
  }
  return secret;
}

/** Removes the copies that the next boot does not need. */
export function removeUnusedCopies(): void {
  const names = listFolder(folder);
  if (names.length === 0) return;
  try {
    const used = listStaticVdis().flatMap(({ configuration }) => Object.values(configuration));
    for (const name of names) if (!used.includes(name)) rmSync(`${folder}/${name}`, { force: true });
  } catch (error) {
    log(
      'warning',
      `the CHAP secrets in ${folder} stay, because the next boot may need them: ${messageOf(error)}`,
    );
  }
}
