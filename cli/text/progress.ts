import { formatSize } from '../../src/size.ts';

/** Milliseconds over which the speed is measured, and before which nothing is estimated. */
const [span, warmUp] = [30_000, 2_000];

/** Describes the progress of long work by its recent speed. */
export class ProgressText {
  #samples: { readonly at: number; readonly done: number; readonly bytes: number }[] = [];

  /**
   * @param done from 0 to 1. It falls if more work is found.
   * @param at milliseconds.
   * @param bytes that are done; 0 if they are unknown.
   */
  describe(done: number, at: number, bytes = 0): string {
    this.#samples = [
      ...this.#samples.filter((sample) => at - sample.at <= span && sample.done <= done),
      { at, done, bytes },
    ];
    const [first = { at, done, bytes }] = this.#samples;
    const percent = `${Math.floor(done * 100)}%`;
    const speed = ((done - first.done) / (at - first.at)) * 1000;
    if (at - first.at < warmUp || speed === 0) return percent;
    const perSecond = Math.round(((bytes - first.bytes) / (at - first.at)) * 1000);
    const rate = perSecond > 0 ? [`${formatSize(BigInt(perSecond))}/s`] : [];
    return [percent, ...rate, `${formatDuration((1 - done) / speed)} left`].join(', ');
  }
}

function formatDuration(seconds: number): string {
  if (seconds < 90) return `${Math.ceil(seconds)} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 90 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
