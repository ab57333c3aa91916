import { ProgressText } from '../text/progress.ts';
import type { ProgressLine } from '../text/terminal.ts';

/** Milliseconds between two updates. */
const interval = 500;

/** Whether the cursor is at the end of a line of progress. */
let isShown = false;

/** Must come before other output. The next update draws the line again. */
export function clearProgress(): void {
  if (isShown) process.stderr.write('\r\u001b[K');
  isShown = false;
}

export function showProgress(): ProgressLine {
  const { isTTY } = process.stderr;
  if (!isTTY || process.env.TERM === 'dumb') return { report() {}, [Symbol.dispose]() {} };
  const text = new ProgressText();
  let [done, bytes] = [0, 0];
  const timer = setInterval(() => {
    clearProgress();
    // A line that wraps could not be removed.
    process.stderr.write(
      text.describe(done, performance.now(), bytes).slice(0, (process.stderr.columns || 80) - 1),
    );
    isShown = true;
  }, interval);
  return {
    report(now, bytesNow = 0) {
      bytes = bytesNow;
      done = Math.min(Math.max(now || 0, 0), 1);
    },
    [Symbol.dispose]() {
      clearInterval(timer);
      clearProgress();
    },
  };
}
