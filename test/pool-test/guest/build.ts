/** Builds the guest from Debian's kernel and init.cc: `node test/pool-test/guest/build.ts FOLDER`. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { unpackDebianPackages } from '../../../packaging/carried/debian.ts';

const [output] = process.argv.slice(2);
if (output === undefined) throw new Error('usage: build.ts FOLDER');
const folder = resolve(output);
const [debian, tree] = [join(folder, 'debian'), join(folder, 'tree')];

function find(pattern: string): string {
  const [file] = globSync(join(debian, pattern));
  if (file === undefined) throw new Error(`Debian's kernel has no ${pattern}.`);
  return file;
}

/** Xen starts an uncompressed kernel whatever compression its tools know. */
function uncompress(image: Buffer): Buffer {
  const start = image.indexOf(Buffer.from('fd377a585a00', 'hex'));
  const packed = join(folder, 'kernel.xz');
  writeFileSync(packed, image.subarray(start));
  return execFileSync('xz', ['--decompress', '--stdout', '--single-stream', packed], { maxBuffer: 1 << 28 });
}

rmSync(folder, { recursive: true, force: true });
for (const name of ['dev', 'sbin']) mkdirSync(join(tree, name), { recursive: true });
const needs = execFileSync('apt-cache', ['depends', 'linux-image-amd64'], { encoding: 'utf8' });
const kernel = /Depends: (linux-image-\S+)/.exec(needs)?.[1] ?? 'linux-image-amd64';
unpackDebianPackages([kernel], join(import.meta.dirname, '../../../build/debian'), debian);
writeFileSync(join(folder, 'kernel'), uncompress(readFileSync(find('boot/vmlinuz-*'))));
copyFileSync(find('lib/modules/*/kernel/drivers/block/xen-blkfront.ko'), join(tree, 'xen-blkfront.ko'));
execFileSync(
  'g++',
  ['-std=c++20', '-Wall', '-Wextra', '-Werror', '-Os', '-static', '-s', '-o', join(tree, 'init'), 'init.cc'],
  { cwd: import.meta.dirname, stdio: 'inherit' },
);
symlinkSync('../init', join(tree, 'sbin/poweroff'));
execFileSync('sh', ['-c', 'find . | cpio --quiet -o -H newc -R 0:0 > ../ramdisk'], { cwd: tree });
for (const name of ['debian', 'debian.list', 'tree', 'kernel.xz'])
  rmSync(join(folder, name), { recursive: true });
