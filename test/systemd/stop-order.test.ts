/** xapi detaches SRs while the host shuts down. The unmount of a gfs2 needs the whole cluster stack. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';

const files = ['carried/corosync.service', 'carried/dlm.service', 'systemd/gfs2-sr-pool.service'];

/** Pairs of units. systemd stops the first after the second. */
const pairs = files.flatMap((file) => {
  const text = readFileSync(join(import.meta.dirname, '../../packaging', file), 'utf8');
  return [...text.matchAll(/^(Before|After)=(.*)$/gm)].flatMap(([, order, units = '']) =>
    units.split(' ').map((unit) => (order === 'Before' ? [basename(file), unit] : [unit, basename(file)])),
  );
});

function stoppedEarlier(unit: string): readonly string[] {
  return pairs.flatMap(([first, second = '']) => (first === unit ? [second, ...stoppedEarlier(second)] : []));
}

it.each(files.map((file) => basename(file)))('%s stops after xapi and its heartbeat SR', (unit) => {
  expect(stoppedEarlier(unit)).toEqual(
    expect.arrayContaining(['xapi.service', 'attach-static-vdis.service']),
  );
});
