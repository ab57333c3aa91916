import { expect, it } from 'vitest';
import { isOverloaded, latency, pauseAfter } from './trim-pace.ts';

const idle = { requests: 100, milliseconds: 500, underWay: 0 };

it('treats a storage as overloaded if it answers late or not at all', () => {
  const late = latency(idle, { requests: 110, milliseconds: 3_500, underWay: 2 });
  const silent = latency(idle, { ...idle, underWay: 1 });
  const quick = latency(idle, { requests: 200, milliseconds: 600, underWay: 1 });
  expect([late, silent, quick, latency(idle, idle)].map(isOverloaded)).toEqual([true, true, false, false]);
});

it('doubles the pause up to a minute while discards slow down guests', () => {
  let pause = 50;
  const pauses = Array.from({ length: 8 }, () => {
    pause = pauseAfter({ took: 40, during: 30, before: 2 }, pause);
    return pause;
  });
  expect(pauses).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000]);
});

it('pauses at least as long as the step, and less again once guests are not slowed down', () => {
  expect(pauseAfter({ took: 300, during: undefined, before: undefined }, 0)).toBe(300);
  expect(pauseAfter({ took: 300, during: 9, before: 1 }, 8_000)).toBe(4_000);
  // Discards do not slow down this storage, because it is always slow.
  expect(pauseAfter({ took: 300, during: 50, before: 40 }, 0)).toBe(300);
});
