import { spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { readOpenDevices, usesOf } from './users.ts';

it('names the process that has a device open', () => {
  // A file below /dev stands for the device. Other tests may have any real device open at the same time.
  const folder = mkdtempSync('/dev/shm/disk-');
  const name = basename(folder);
  const device = openSync(join(folder, name), 'w');
  const child = spawn('sleep', ['60'], { stdio: [device, 'ignore', 'ignore'] });
  closeSync(device);
  try {
    expect(usesOf(name, readOpenDevices())).toEqual([`process ${child.pid} (sleep)`]);
  } finally {
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true });
  }
});
