import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { makeVhd } from '../../../test/support/vhd-image.ts';
import { findVhdParent } from './parent.ts';

it.each(['base.vhd', '/mnt/elsewhere/base.vhd', 'C:\\Virtual Machines\\base.vhd', '..\\disks\\base.vhd'])(
  'finds the parent that an image names %s beside the image',
  (name) => {
    const folder = mkdtempSync(join(tmpdir(), 'parent-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const [base, child] = [join(folder, 'base.vhd'), join(folder, 'child.vhd')];
    const uuid = crypto.randomUUID();
    makeVhd({ file: base, size: 2 << 20, uuid }, new Map());
    makeVhd({ file: child, size: 2 << 20, uuid: crypto.randomUUID() }, new Map());
    const parentUuid = uuid.replaceAll('-', '');
    expect(findVhdParent(child, { parentNames: [name], parentUuid })).toBe(base);
  },
);
