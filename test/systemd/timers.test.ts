/** The services that our timers start. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const folder = join(import.meta.dirname, '../../packaging/systemd');
const services = globSync('*.timer', { cwd: folder })
  .toSorted()
  .map((timer) => readFileSync(join(folder, `${basename(timer, '.timer')}.service`), 'utf8'));

/** Runs the command of each service on a host with some files. Returns the commands of ours that were started. */
function startedWith(files: readonly string[]): readonly string[] {
  const root = mkdtempSync(join(tmpdir(), 'timers-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const file of ['/usr/sbin/gfs2-sr', '/usr/sbin/gfs2-sr-figures', ...files]) {
    mkdirSync(dirname(root + file), { recursive: true });
    writeFileSync(root + file, `#!/bin/sh\necho ${basename(file)} "$@"\n`, { mode: 0o755 });
  }
  return services.flatMap((service) => {
    const command = /^ExecStart=(.*)$/m.exec(service)?.[1] ?? 'false';
    const moved = command.replaceAll(/\/(?:run|var|usr)\//g, (path) => root + path);
    return execFileSync('sh', ['-c', moved], { encoding: 'utf8' }).trim() || [];
  });
}

// systemd 219 counts from the last time that the service really ran (timer_enter_waiting in src/core/timer.c).
it('have nothing that makes systemd skip their start, because systemd 219 would then spin', () => {
  const skips = services.flatMap((service) => service.match(/^(?:Condition|Assert|Requisite).*/gm) ?? []);
  expect(skips).toEqual([]);
});

it('succeed without starting a program while no SR is attached', () => {
  expect(startedWith(['/var/lib/xcp/xapi'])).toEqual([]);
});

it('start their programs while SRs are attached', () => {
  const srs = ['/run/gfs2-iscsi-sr/sr/a.json', '/run/gfs2-iscsi-sr/sr/b.json'];
  const withoutXapi = ['gfs2-sr-figures', 'gfs2-sr gc run --all', 'gfs2-sr sr trim --all'];
  expect(startedWith(srs)).toEqual(withoutXapi);
  expect(startedWith([...srs, '/var/lib/xcp/xapi'])).toEqual(['gfs2-sr alert', ...withoutXapi]);
});

it('remove the metrics that a killed service has left', () => {
  expect(startedWith(['/run/gfs2-sr-metrics/gfs2-sr.prom'])).toEqual(['gfs2-sr-figures']);
});
