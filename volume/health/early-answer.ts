import { answerForHung } from '../../src/call/deadline.ts';
import { calls } from '../../src/smapi/interface.ts';
import { formatJson } from '../../src/smapi/json.ts';
import { loadProvider } from '../providers/index.ts';
import { describeSr } from './description.ts';
import type { Watched } from './health-watch.ts';

/** If an SR's storage is unusable, answers SR.stat in place of the call's thread, and ends the process. */
export async function answerIfUnusable({ sr, clustered }: Watched): Promise<void> {
  const { health } = await loadProvider(sr.provider);
  const storage = await health?.(sr);
  if (storage?.usable !== false) return;
  const stat = describeSr(sr, clustered, storage.space, storage.health);
  answerForHung(formatJson(calls['SR.stat'].result.encode(stat, 'result')));
}
