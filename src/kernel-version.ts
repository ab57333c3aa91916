import { release } from 'node:os';

/** Whether a kernel is older than a version of Linux. */
export function isBefore(major: number, minor: number, kernel = release()): boolean {
  const [first = 0, second = 0] = kernel.split('.').map(Number);
  return first < major || (first === major && second < minor);
}
