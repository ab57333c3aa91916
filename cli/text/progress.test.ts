import { expect, it } from 'vitest';
import { ProgressText } from './progress.ts';

it('has percent at once, and then the rate and the remaining time', () => {
  const text = new ProgressText();
  expect(text.describe(0, 0)).toBe('0%');
  expect(text.describe(0.001, 500)).toBe('0%');
  expect(text.describe(0.01, 10_000, 2 ** 30)).toBe('1%, 102 MiB/s, 17 min left');
});

it('follows the recent speed, and estimates nothing while the work stands still or grows', () => {
  const text = new ProgressText();
  text.describe(0, 0);
  text.describe(0.5, 1_000);
  expect(text.describe(0.5, 30_500)).toBe('50%');
  expect(text.describe(0.501, 50_500)).toBe('50%, 2 h 46 min left');
  expect(text.describe(0.25, 51_000)).toBe('25%');
});
