import { readdirSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect } from 'vitest';
import { type ConnectionOptions, IscsiError, login, type Session } from '../lib/index.ts';
import { type FakePeer, FakeTarget, OPCODE, type Pdu } from './fake-target.ts';

export const INITIATOR = 'iqn.2026-01.test.host:initiator';
export const TARGET = 'iqn.2026-01.test.fake:target';

/** Milliseconds that suffice on a busy machine. A test of a timeout sets its own. */
const usualTimeout = 10_000;

export const options = (
  fake: { host: string; port: number },
  timeout = usualTimeout,
): ConnectionOptions & { target: string } => ({
  portal: { host: fake.host, port: fake.port },
  initiatorName: INITIATOR,
  target: TARGET,
  timeout,
});

/** Open descriptors of this process. */
export const descriptors = (): number => readdirSync('/proc/self/fd').length;

/** Waits until no more descriptors are open than before: closing takes a turn of the loop. */
export async function expectNoLeak(before: number): Promise<void> {
  for (let i = 0; i < 100 && descriptors() > before; i++) await pause(20);
  expect(descriptors()).toBeLessThanOrEqual(before);
}

/** The error of something that must fail, checked to be one clear sentence. */
export async function failure(promise: Promise<unknown>): Promise<IscsiError> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(IscsiError);
  if (!(error instanceof IscsiError)) throw error;
  expect(error.message).toMatch(/^Cannot [^\n\0]+ portal (\[[0-9a-f:.%a-z]+\]|[\w.-]+):\d+: [^\n\0]+$/i);
  expect(error.message.length).toBeLessThan(400);
  return error;
}

/** Logs in to a fake that hands every command to `serve`, and does `use` with the session. */
export async function session<T>(
  serve: (peer: FakePeer, request: Pdu) => unknown,
  use: (session: Session, fake: FakeTarget) => Promise<T>,
  { timeout = usualTimeout, text = '' } = {},
): Promise<T> {
  await using fake = await FakeTarget.start(async (peer) => {
    await peer.login(text);
    for (let request = await peer.next(); request !== undefined; request = await peer.next()) {
      if (request.opcode === 0x06) peer.answer(request, OPCODE.logoutResponse);
      else await serve(peer, request);
    }
  });
  await using session = await login(options(fake, timeout));
  return await use(session, fake);
}
