/** The thread of health-watch.ts. */
import { setTimeout as sleep } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import { answerForHung } from '../../src/call/deadline.ts';
import { calls } from '../../src/smapi/interface.ts';
import { formatJson } from '../../src/smapi/json.ts';
import { loadProvider } from '../providers/index.ts';
import { describeSr } from './description.ts';
import type { Watched } from './health-watch.ts';

/** The shortest pause between two checks in milliseconds. Most calls end before the first check. */
const interval = 1_000;
/** The pause as a multiple of the last check's duration. It limits the load of many calls on a busy host. */
const pauseFactor = 5;

async function watch({ sr, clustered }: Watched): Promise<never> {
  for (let took = 0; ; ) {
    await sleep(Math.max(interval, pauseFactor * took));
    const { health } = await loadProvider(sr.provider);
    const begun = performance.now();
    const storage = await health?.(sr);
    took = performance.now() - begun;
    if (storage?.usable !== false) continue;
    const stat = describeSr(sr, clustered, storage.space, storage.health);
    answerForHung(formatJson(calls['SR.stat'].result.encode(stat, 'result')));
  }
}

void watch(workerData as Watched);
