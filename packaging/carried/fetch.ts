/** Unpacks the carried Debian packages into build/debian-root, so that no test waits for a download. */
import { join } from 'node:path';
import { unpackDebianPackages } from './debian.ts';
import { debianPackages } from './packages.ts';

const build = join(import.meta.dirname, '../../build');
unpackDebianPackages(debianPackages, join(build, 'debian'), join(build, 'debian-root'));
