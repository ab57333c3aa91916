import { expect, it } from 'vitest';
import { deviceSize } from './kernel.ts';

it('makes a device that holds the last sector of its disk, also where the kernel rounds down to 1024 bytes', () => {
  const odd = 443_086_336;
  expect([odd, odd + 512].map((size) => deviceSize(size, '4.19.0+1'))).toEqual([odd + 512, odd + 512]);
  expect(deviceSize(odd, '6.1.0-41-amd64')).toBe(odd);
});
