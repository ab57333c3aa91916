import { expect, it } from 'vitest';
import { TimeLimitError, withinMinutes } from './time-limit.ts';

const { signal } = new AbortController();
const hang = (): Promise<never> => new Promise(() => {});

it('returns the result of work that finishes', async () => {
  expect(await withinMinutes('Scenario a', 60, signal, async () => 'done')).toBe('done');
});

it('names work that hangs', async () => {
  await expect(withinMinutes('Scenario a', 0, signal, hang)).rejects.toThrow(
    new TimeLimitError('Scenario a did not finish within 0 minutes.'),
  );
});

it('stops waiting for work that ignores an interruption', async () => {
  const interrupt = new AbortController();
  const waiting = withinMinutes('Scenario a', 60, interrupt.signal, hang);
  interrupt.abort();
  await expect(waiting).rejects.toThrow(/abort/);
});
