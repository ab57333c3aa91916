/** Loop devices by util-linux. Its programs give up if another test is clearing the free device that they have chosen. */
import { spawnSync } from 'node:child_process';

const lostRace = /failed to set ?up loop device/;

function runUntilBound(program: string, args: readonly string[]): string {
  for (let attempt = 1; ; attempt++) {
    const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: 'utf8' });
    if (status === 0) return stdout.trim();
    if (error || attempt === 20 || !lostRace.test(stderr))
      throw new Error(`${program} ${args.join(' ')} failed: ${error?.message ?? stderr}`);
  }
}

/** Binds a free loop device to a file, and returns its path. */
export function attachLoop(file: string, ...options: readonly string[]): string {
  return runUntilBound('losetup', ['--find', '--show', ...options, file]);
}

/** Mounts the filesystem in a file. */
export function mountImage(file: string, folder: string, ...options: readonly string[]): void {
  runUntilBound('mount', ['-o', ['loop', ...options].join(), file, folder]);
}
