/**
 * Queries attached SRs with a timeout. A system call on storage that hangs cannot be interrupted, so a
 * separate thread makes it. The thread is abandoned if it does not answer.
 */
import { Worker } from 'node:worker_threads';
import { sleepAwake } from '../../src/awake.ts';
import { posix } from '../../src/posix/index.ts';
import type { AttachedSr } from '../../volume/attached/attached.ts';
import type { Found, Question } from './questions.ts';

/** The input of a thread. */
export interface Asked {
  readonly srs: readonly AttachedSr[];
  readonly asked: readonly Question[];
}

/** The result of a query that failed. */
export interface Failure {
  /** The code of the error, such as `CatalogDamaged`, or `Silent` after a timeout. */
  readonly failure: string;
  readonly sentence: string;
}

/** A message of a thread. */
export interface Answered {
  readonly uuid: string;
  readonly question: Question;
  readonly answer: { readonly found: Found<Question> } | Failure;
}

/** The answers for one SR. */
export type Answers<Q extends Question> = { readonly [K in Q]: { readonly found: Found<K> } | Failure };

/** Milliseconds between two answers. Tests of storage that hangs set a shorter time. */
const limit = Number(process.env.GFS2_SR_DEADLINE_MS ?? 4_000);

/**
 * Asks some questions about some SRs.
 *
 * One thread asks about all SRs. If it hangs, each remaining SR gets its own thread. So this ends after two
 * timeouts.
 */
export async function ask<Q extends Question>(
  asked: readonly Q[],
  srs: readonly AttachedSr[],
): Promise<readonly Answers<Q>[]> {
  if (srs.length === 0) return [];
  const answers = await askInThread(asked, srs);
  const isOver = ({ uuid }: AttachedSr): boolean => answers.has(uuid);
  const rest = srs.filter((sr) => !isOver(sr));
  const later = await Promise.all(rest.map((sr) => askInThread(asked, [sr])));
  const all = new Map([answers, ...later].flatMap((each) => [...each]));
  return srs.map(({ uuid, path }) => {
    const said = all.get(uuid) ?? {};
    return Object.fromEntries(
      asked.map((question) => [question, said[question] ?? silence(path)]),
    ) as Answers<Q>;
  });
}

type PartialAnswers = Partial<Record<Question, Answered['answer']>>;

/** The answers by SR. An SR is missing if the thread has not reached it. */
function askInThread(
  asked: readonly Question[],
  srs: readonly AttachedSr[],
): Promise<Map<string, PartialAnswers>> {
  const answers = new Map<string, PartialAnswers>();
  // The thread runs this program again, which then calls thread.ts.
  const thread = new Worker(process.argv[1] ?? '', { workerData: { srs, asked } satisfies Asked });
  return new Promise((resolve, reject) => {
    let messages = 0;
    const abandonIfSilent = async (): Promise<void> => {
      const before = messages;
      await sleepAwake(limit);
      if (messages !== before) return;
      const hanging = srs.find(({ uuid }) => Object.keys(answers.get(uuid) ?? {}).length < asked.length);
      if (hanging !== undefined) answers.set(hanging.uuid, answers.get(hanging.uuid) ?? {});
      endWithoutWaiting();
      resolve(answers);
    };
    // The timeout begins when the thread is ready, because a busy host starts threads late.
    thread.on('message', (said: 'ready' | Answered) => {
      messages += 1;
      if (said !== 'ready')
        answers.set(said.uuid, { ...answers.get(said.uuid), [said.question]: said.answer });
      void abandonIfSilent();
    });
    thread.on('error', (error) => {
      messages += 1;
      reject(error);
    });
    thread.on('exit', () => {
      messages += 1;
      resolve(answers);
    });
  });
}

function silence(path: string): Failure {
  return {
    failure: 'Silent',
    sentence: `The storage of the SR in ${path} has not answered within ${limit / 1000} s. Check the storage, its paths and the kernel's log (dmesg).`,
  };
}

let endsWithoutWaiting = false;

/** Makes this process exit without waiting for threads that hang. */
function endWithoutWaiting(): void {
  if (endsWithoutWaiting) return;
  endsWithoutWaiting = true;
  process.once('exit', (code) =>
    posix().setDeadline(0, 2, '', '', Number(process.env.GFS2_SR_LAUNCHER ?? 0), code === 0 ? 0 : 1, false),
  );
}
