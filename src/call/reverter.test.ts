import { expect, it } from 'vitest';
import { Reverter } from './reverter.ts';

/** Runs a change that fails at its end, and lists the steps that were undone. */
async function undoneAfter(
  change: (reverter: Reverter, step: (name: string) => void) => void,
): Promise<string[]> {
  const undone: string[] = [];
  const run = async (): Promise<void> => {
    await using reverter = new Reverter('a change of a test');
    change(reverter, (name) => reverter.add(async () => void undone.push(await name)));
    throw new Error('the first error');
  };
  await expect(run()).rejects.toThrow('the first error');
  return undone;
}

it('undoes the steps that were not kept, the last one first', async () => {
  const undone = await undoneAfter((reverter, step) => {
    step('kept');
    reverter.keep();
    step('first');
    step('second');
  });
  expect(undone).toEqual(['second', 'first']);
});

it('stops at an undo that fails, and reports the first error', async () => {
  const undone = await undoneAfter((reverter, step) => {
    step('first');
    reverter.add(() => Promise.reject(new Error('a later error')));
    step('third');
  });
  expect(undone).toEqual(['third']);
});
