import { join } from 'node:path';
import packageJson from '../package.json' with { type: 'json' };
import { readText } from './proc.ts';

/** The version of the installed package (packaging/version.ts). The sources know only their release. */
export function installedVersion(): string {
  return readText(join(import.meta.dirname, 'version')) ?? packageJson.version;
}
