import { expect, it } from 'vitest';
import { delayCounter } from './processor-share.ts';

/** Simulates checks that are due every 20 ms, with these costs in milliseconds. */
function simulate(costs: readonly number[]): { readonly share: number; readonly delays: readonly number[] } {
  const countDelay = delayCounter();
  let [now, processor] = [0, 0];
  const delays = costs.map((cost) => {
    now += cost;
    processor += cost;
    const delay = countDelay({ now, processor });
    now += 20 + delay;
    return delay;
  });
  return { share: processor / now, delays };
}

const repeated = (cost: number): number[] => new Array<number>(5_000).fill(cost);

it('delays neither cheap checks nor the pause of many disks', () => {
  expect(Math.max(...simulate([...repeated(1), 800, ...repeated(1)]).delays)).toBe(0);
});

it.each([5, 40, 150])('leaves nine tenths of the processor to others if a check takes %i ms', (cost) => {
  expect(simulate(repeated(cost)).share).toBeCloseTo(0.1, 2);
});

it('delays a check by 2 s at most, and only once after one long step', () => {
  const { delays } = simulate([1, 60_000, ...repeated(1)]);
  expect(delays.filter((delay) => delay > 0)).toEqual([2_000]);
});
