/** The SRs of a pool on which VMs of several hosts can write. */
import type { XenApi } from '../../src/xen-api.ts';

export interface SharedSr {
  readonly uuid: string;
  /** Whether a fenced host cannot write to it. Only such an SR can be the heartbeat SR. */
  readonly isFenced: boolean;
  /** The refs of the hosts on which it is attached. */
  readonly hosts: readonly string[];
}

interface SrRecord {
  readonly uuid: string;
  readonly type: string;
  readonly content_type: string;
  readonly shared: boolean;
}

interface PbdRecord {
  readonly host: string;
  readonly SR: string;
  readonly currently_attached: boolean;
  readonly device_config: Readonly<Record<string, string>>;
}

export async function listSharedSrs(xapi: XenApi): Promise<readonly SharedSr[]> {
  const [srs, pbds] = await readRecords(xapi);
  return Object.entries(srs)
    .filter(([, sr]) => sr.shared && sr.content_type !== 'iso')
    .map(([ref, { uuid, type }]) => {
      const own = Object.values(pbds).filter(({ SR }) => SR === ref);
      return {
        uuid,
        isFenced: type === 'gfs2' && own.every((pbd) => !pbd.device_config.path),
        hosts: own.filter((pbd) => pbd.currently_attached).map(({ host }) => host),
      };
    });
}

/** Attaches the pool's SRs to a host. xapi has tried that only at its start, before the host was in the cluster. */
export async function plugStorage(xapi: XenApi, host: string): Promise<void> {
  for (const pbd of (await findUnplugged(xapi, host)).values()) await xapi.call('PBD.plug', pbd);
}

/** The refs of a host's PBDs that are not plugged, by the uuids of our SRs. */
export async function findUnplugged(xapi: XenApi, host: string): Promise<ReadonlyMap<string, string>> {
  const [srs, pbds] = await readRecords(xapi);
  return new Map(
    Object.entries(pbds).flatMap(([ref, pbd]) => {
      const sr = srs[pbd.SR];
      return pbd.host === host && !pbd.currently_attached && sr?.type === 'gfs2'
        ? [[sr.uuid, ref] as const]
        : [];
    }),
  );
}

function readRecords(xapi: XenApi) {
  return Promise.all([
    xapi.call<Readonly<Record<string, SrRecord>>>('SR.get_all_records'),
    xapi.call<Readonly<Record<string, PbdRecord>>>('PBD.get_all_records'),
  ]);
}
