/** Connects the late plug of SRs to xapi. */
import { existsSync, readFileSync } from 'node:fs';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { hostUuid } from '../../src/host-uuid.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { isBooting } from '../../src/systemd/shutdown.ts';
import { withXenApi, type XenApi } from '../../src/xen-api.ts';
import { startAutoPowerOn } from '../pool/auto-poweron.ts';
import type { Awaited, LatePlugHost } from '../pool/late-plug.ts';
import { findUnplugged } from '../pool/shared-srs.ts';

/** Has `all`, or one uuid in each line. */
const file = `${hostPaths.run}/awaited-srs`;
/** Milliseconds for xapi. SR.attach has up to 15 minutes. */
const limit = 1_000_000;

function save(awaited: Awaited): void {
  makeHostFolder(hostPaths.run);
  writeFileAtomically(file, [awaited].flat().join('\n'));
}

async function unpluggedHere(xapi: XenApi): Promise<ReadonlyMap<string, string>> {
  return await findUnplugged(xapi, await xapi.call<string>('host.get_by_uuid', hostUuid()));
}

export const latePlugHost: LatePlugHost = {
  async readAwaited() {
    if (!existsSync(file)) save((await isBooting()) ? 'all' : []);
    const text = readFileSync(file, 'utf8');
    return text === 'all' ? text : text.split('\n').filter(Boolean);
  },
  saveAwaited: save,
  async listUnplugged() {
    return existsSync(hostPaths.xapiStarted)
      ? [...(await withXenApi(limit, unpluggedHere)).keys()]
      : undefined;
  },
  plug: (sr) =>
    withXenApi(limit, async (xapi) => {
      const pbd = (await unpluggedHere(xapi)).get(sr);
      if (pbd !== undefined) await xapi.call('PBD.plug', pbd);
    }),
  startVms: (srs) => withXenApi(limit, (xapi) => startAutoPowerOn(xapi, srs)),
};
