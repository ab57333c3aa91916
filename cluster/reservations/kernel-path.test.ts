import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inquiry } from 'node-iscsi-initiator';
import { expect, it } from 'vitest';
import { KernelPath } from './kernel-path.ts';

it('sends commands to a disk that could not be opened at first', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'kernel-path-'));
  const device = join(folder.path, 'sdb');
  const path = new KernelPath('sdb', device);
  const ask = () => path.command(inquiry(36), { dataIn: 36 });
  await expect(ask()).rejects.toThrow('no such file');
  writeFileSync(device, '');
  // A file takes no SCSI command, and says so only when it gets one.
  await expect(ask()).rejects.toThrow('inappropriate ioctl');
  await path.close();
});
