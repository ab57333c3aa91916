/** The guest of `make pool-test` notices lost writes. Its disks are files here. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Counts, judgeAnswer } from './counts.ts';

const source = `#include <stdlib.h>
#include "${import.meta.dirname}/guest/counted-disk.h"
int main(int, char* argv[]) {
  CountedDisk disk(argv[1], 0);
  for (int left = atoi(argv[2]); left > 0; left--) disk.Count();
  if (system(argv[3]) != 0) return 1;
  disk.Verify();
  printf("question;xvda %s", disk.Report().c_str());
}`;
const block = 4096;
let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'guest-'));
  execFileSync('g++', ['-std=c++20', '-x', 'c++', '-', '-o', join(folder, 'count')], { input: source });
});
afterAll(() => rmSync(folder, { recursive: true }));

function newDisk(name: string): string {
  writeFileSync(join(folder, name), Buffer.alloc(8 * block));
  return join(folder, name);
}

/** Boots the guest, which writes, waits for a command, and reports. */
function boot(disk: string, writes: number, before: Counts = new Map(), command = 'true'): Counts {
  return judgeAnswer(
    execFileSync(join(folder, 'count'), [disk, String(writes), command], { encoding: 'utf8' }),
    before,
  );
}

it('continues on a disk that has all writes', () => {
  const disk = newDisk('whole');
  expect(boot(disk, 9, boot(disk, 11)).get('xvda')).toMatchObject({ found: 11, written: 20 });
});

it('notices the loss of any one write', () => {
  const disk = newDisk('lossy');
  const first = boot(disk, 5);
  const old = readFileSync(disk);
  const second = boot(disk, 8, first);
  const whole = readFileSync(disk);
  for (let offset = 0; offset < whole.length; offset += block) {
    const damaged = Buffer.from(whole);
    old.copy(damaged, offset, offset, offset + block);
    writeFileSync(disk, damaged);
    expect(() => boot(disk, 20, second)).toThrow(
      /wrong data in block|had acknowledged 13 writes, and has 12/,
    );
  }
});

it('notices a second guest on its disk', () => {
  const disk = newDisk('shared');
  expect(() => boot(disk, 3, new Map(), `${folder}/count ${disk} 1 true > /dev/null`)).toThrow(
    'xvda has wrong data in block 3',
  );
});
