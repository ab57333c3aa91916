/** The disks that xapi's program `static-vdis` attaches at boot, before xapi runs: the statefile and the redo log of HA. */
import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { hostPaths } from './host-paths.ts';

export const statefileReason = 'HA statefile';
export const redoLogReason = 'HA metadata VDI';

export interface StaticVdi {
  readonly reason: string;
  /** The device-config of its SR. */
  readonly configuration: Readonly<Record<string, string>>;
  readonly isAttached: boolean;
}

/** Lists those on SRs of SMAPIv3 that xapi has not given up. Throws if the list cannot be read. */
export function listStaticVdis(): readonly StaticVdi[] {
  if (lstatSync(hostPaths.staticVdis, { throwIfNoEntry: false }) === undefined) return [];
  return readdirSync(hostPaths.staticVdis)
    .map((name) => `${hostPaths.staticVdis}/${name}`)
    .filter((folder) => existsSync(`${folder}/device-config`) && !existsSync(`${folder}/delete-next-boot`))
    .map((folder) => ({
      reason: readFileSync(`${folder}/reason`, 'utf8').trim(),
      configuration: readConfiguration(`${folder}/device-config`),
      // The link is not followed, because the SR may hang.
      isAttached: lstatSync(`${folder}/disk`, { throwIfNoEntry: false }) !== undefined,
    }));
}

function readConfiguration(file: string): StaticVdi['configuration'] {
  const text = readFileSync(file, 'utf8');
  try {
    return { ...JSON.parse(text) };
  } catch {
    // The parser's message could quote a secret.
    throw new Error(`${file} has no JSON`);
  }
}
