/** An emulated machine with Xen, a dom0 and a guest. The machine's clock counts instructions. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Box } from '../../vagrant/box/build.ts';

/** Milliseconds of real time for one command. */
const commandLimit = 900_000;
const blktap = ['tap-ctl', 'tapback', 'tapdisk', 'vhd-util'];

function sh(script: string, ...args: readonly string[]): string {
  return execFileSync('sh', ['-ec', script, 'sh', ...args], { encoding: 'utf8' });
}

export class Machine implements Disposable {
  readonly hasTapdisk: boolean;
  readonly #qemu: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  #commands = 0;

  /** @param packages a folder with the archive of our package. */
  constructor(box: Box, packages: string, folder: string) {
    const [files, image, initramfs] = [
      join(folder, 'files'),
      join(folder, 'files.img'),
      join(folder, 'initramfs'),
    ];
    mkdirSync(files);
    const archive = readdirSync(packages).find((name) => name.endsWith('.tar')) ?? '';
    sh(
      'tar -C "$1" -xf "$2"; "$1/usr/lib/gfs2-iscsi-sr/package/setup" install',
      files,
      join(packages, archive),
    );
    this.hasTapdisk = copyBlktap(join(files, 'blktap'));
    copyFileSync(join(import.meta.dirname, 'dom0.sh'), join(files, 'dom0.sh'));
    sh('mkdir "$1/bin"; g++ -O2 -static -o "$1/bin/load" "$2"', folder, join(import.meta.dirname, 'load.cc'));
    writeFileSync(join(files, 'guest.cpio'), pack(folder, 'bin/load'));
    sh('mkfs.ext4 -q -d "$1" "$2" 1G', files, image);
    // The kernel unpacks several archives in turn, each from a multiple of four bytes.
    const first = readFileSync(box.initramfs);
    writeFileSync(initramfs, Buffer.concat([first], Math.ceil(first.length / 4) * 4));
    appendFileSync(initramfs, pack(import.meta.dirname, 'init'));
    const xen = 'console=com1 noreboot dom0_mem=4096M,max:4096M xpti=0 spec-ctrl=no,eager-fpu bootscrub=0';
    const linux =
      'console=hvc0 quiet loglevel=1 mitigations=off audit=0 apparmor=0 init_on_alloc=0 cryptomgr.notests';
    this.#qemu = spawn('qemu-system-x86_64', [
      ...['-accel', 'tcg,tb-size=1024', '-icount', 'shift=2', '-cpu', 'Haswell-noTSX,erms=off', '-m', '4608'],
      ...['-nodefaults', '-display', 'none', '-serial', 'stdio', '-no-reboot', '-snapshot'],
      ...[
        '-drive',
        `if=virtio,format=qcow2,file=${box.image}`,
        '-drive',
        `if=virtio,format=raw,file=${image}`,
      ],
      ...[
        '-kernel',
        join(box.folder, 'xen.elf'),
        '-append',
        xen,
        '-initrd',
        `${box.kernel} ${linux},${initramfs}`,
      ],
    ]);
    this.#qemu.stderr.on('data', (data: Buffer) => appendFileSync(join(folder, 'console'), data));
    this.#qemu.stdout.on('data', (data: Buffer) => appendFileSync(join(folder, 'console'), data));
    this.#lines = createInterface(this.#qemu.stdout)[Symbol.asyncIterator]();
  }

  async untilStarted(): Promise<void> {
    await this.#answer('The start');
  }

  /** Runs a line of bash in dom0, with the functions of dom0.sh. */
  async run(command: string): Promise<string> {
    // Xen's console drops input beyond 128 bytes, so each part waits for its answer. The last part is empty.
    let answer = '';
    for (const part of [...(command.match(/.{1,100}/g) ?? []), '']) {
      this.#qemu.stdin.write(`${++this.#commands} ${part}\n`);
      answer = await this.#answer(command);
    }
    return answer;
  }

  async #answer(command: string): Promise<string> {
    using _limit = setTimeout(() => this[Symbol.dispose](), commandLimit);
    const printed: string[] = [];
    for (;;) {
      const { done, value } = await this.#lines.next();
      const [, rest = value, code] =
        new RegExp(`^(.*)lab-done ${this.#commands} (\\d+)`).exec(value ?? '') ?? [];
      if (done !== true) printed.push(rest);
      if (code === '0') return printed.join('\n').trim();
      if (done === true || code !== undefined)
        throw new Error(`${command} has failed:\n${printed.slice(-20).join('\n')}`);
    }
  }

  [Symbol.dispose](): void {
    this.#qemu.kill('SIGKILL');
  }
}

function pack(folder: string, file: string): Buffer {
  return execFileSync('cpio', ['--quiet', '-o', '-H', 'newc', '-R', '0:0'], {
    cwd: folder,
    input: file,
    maxBuffer: 1 << 26,
  });
}

/** Copies the programs of blktap from the PATH, with their libraries. Returns false if one is missing. */
function copyBlktap(target: string): boolean {
  const programs = sh('for name; do command -v "$name" || true; done', ...blktap)
    .trim()
    .split('\n');
  if (programs.length < blktap.length) return false;
  const libraries = sh('ldd "$@"', ...programs).match(/(?<==> )\/\S+/g) ?? [];
  const files = { bin: programs, lib: libraries.filter((path) => !path.endsWith('/libc.so.6')) };
  // tap-ctl starts tapdisk by the path that it was built with.
  sh('mkdir -p "$1"; cp --parents "$(realpath "$(command -v tapdisk)")" "$1"', join(target, 'root'));
  for (const [name, paths] of Object.entries(files)) {
    mkdirSync(join(target, name), { recursive: true });
    for (const path of paths) copyFileSync(path, join(target, name, basename(path)));
  }
  return true;
}
