import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { LongestFirst } from './test/support/sequencer.ts';

/** Each of these files needs a process of its own. They replace modules, or set environment variables that the product reads only once. */
const alone = [
  'volume/{health/write-cache,metrics/xcp-rrdd/files}.test.ts',
  'test/cluster/{requests,thin-array}.test.ts',
  'test/datapath/{closing,drain,full-storage,iscsi,qcow2-volumes}.test.ts',
  'test/dom0/old-kernel.test.ts',
  'test/guide/guide.test.ts',
  'test/iscsi/*.test.ts',
  'test/pool/enable.test.ts',
  'test/probe/chap-secret.test.ts',
  'test/scsi/*.test.ts',
  'test/sr/lun-address.test.ts',
  'test/systemd/*.test.ts',
];

export default defineConfig({
  test: {
    tags: [
      { name: 'long', description: 'left to make test-all: many rounds, a slow variant, or one more crash' },
    ],
    globalSetup: 'test/support/set-up.ts',
    sequence: { sequencer: LongestFirst },
    // Tests mostly wait: for the programs that they start, for corosync, and for limits that must pass.
    maxWorkers: 3 * availableParallelism() + 1,
    projects: [
      {
        extends: true,
        test: {
          name: 'shared',
          include: [
            '{native,src,scsi,formats,volume,datapath,cluster,cli,plugins,test,vagrant}/**/*.test.ts',
          ],
          exclude: ['**/node_modules/**', ...alone],
          // One process runs several files, and loads what they use once.
          isolate: false,
        },
      },
      { extends: true, test: { name: 'alone', include: alone } },
    ],
    testTimeout: 240_000,
    hookTimeout: 240_000,
    env: {
      // Each call from its start: what stands by for the next one would outlive the folders of its test.
      GFS2_SR_STANDBY: 'no',
      // Tests of refusals and of garbage collection do not wait for guests that might migrate.
      GFS2_SR_GUEST_WAIT_MS: '0',
      GFS2_SR_HAND_OVER_MS: '0',
    },
  },
});
