/** SR.detach with a fake provider, which refuses a given number of tries with SRInUse. */
import { beforeEach, expect, it, vi } from 'vitest';
import { PluginError } from '../../src/smapi/errors.ts';
import { detach } from './sr-detach.ts';

const fake = vi.hoisted(() => ({ busyTries: 0, isMounted: true, isRecorded: true }));

vi.mock('../attached/attached.ts', () => ({ findAttached: (uuid: string) => ({ uuid, provider: 'fake' }) }));
vi.mock('../attached/record.ts', () => ({
  forgetAttached: () => {
    fake.isRecorded = false;
  },
}));
vi.mock('../config/boot-secrets.ts', () => ({ removeUnusedCopies: () => {} }));
vi.mock('../providers/index.ts', () => ({
  loadProvider: () => ({
    detach: () => {
      if (fake.busyTries-- > 0) throw new PluginError('SRInUse', 'A process has files open.');
      fake.isMounted = false;
    },
  }),
}));

const call = async (): Promise<unknown> => await detach({ dbg: 'test', sr: crypto.randomUUID() });

beforeEach(() => {
  Object.assign(fake, { isMounted: true, isRecorded: true });
});

it('tries again after a refusal, also if no background task runs any more', async () => {
  fake.busyTries = 1;
  await call();
  expect(fake).toMatchObject({ isMounted: false, isRecorded: false });
});

it('keeps an SR that stays in use, and says so', async () => {
  fake.busyTries = Number.POSITIVE_INFINITY;
  await expect(call()).rejects.toThrow('A process has files open.');
  expect(fake).toMatchObject({ isMounted: true, isRecorded: true });
});
