/** The metadata for package managers. */
import packageJson from '../../package.json' with { type: 'json' };
import { packageVersion } from '../version.ts';

export interface Description {
  readonly name: string;
  readonly version: string;
  readonly summary: string;
  readonly licence: string;
  /** Seconds since 1970. No file of the package is newer. */
  readonly time: number;
}

export function describePackage(time: number): Description {
  return {
    name: packageJson.name,
    version: packageVersion,
    summary: 'Shared, thin-provisioned SR on iSCSI and gfs2 for xapi pools',
    licence: packageJson.license,
    time,
  };
}
