import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { listProcesses, readText } from '../../src/proc.ts';
import { singleProcess, volumePlugin } from './installation.ts';
import { makeScratch, removeScratch } from './scratch.ts';

/** Gives a run of the tests a folder for temporary files. test/run.ts brings its own, because it outlives an interrupted vitest. */
export function setup(): () => Promise<void> {
  const given = process.env.GFS2_SR_TEST_SCRATCH;
  const folder = given ?? makeScratch();
  process.env.TMPDIR = folder;
  // Calls without a test host use this folder for their state.
  process.env.GFS2_SR_RUN_DIR = join(folder, 'host');
  // Hundreds of processes load the same programs. One that is killed at a fault point leaves nothing for the next.
  process.env.NODE_COMPILE_CACHE = join(folder, 'compiled');
  for (const [bundle, ...words] of [
    [volumePlugin, 'Plugin.query', '--json'],
    ['qcow2+file', 'Plugin.query', '--json'],
    ['gfs2-sr', 'gfs2-sr', '--help'],
  ] as const) {
    const [command, ...args] = singleProcess(bundle, ...words);
    spawnSync(command, args, { input: '{"dbg":""}' });
  }
  return async () => {
    // vitest waits a minute for a worker that was killed.
    const workers = listProcesses().filter((pid) =>
      readText(`/proc/${pid}/status`)?.includes(`\nPPid:\t${process.pid}\n`),
    );
    if (given === undefined) await removeScratch(folder, workers);
  };
}
