/** For work on a LUN whose filesystem must not be mounted: finds the hosts that use the LUN, and keeps a second such work away. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../src/smapi/errors.ts';
import { askCorosync } from './corosync.ts';
import { fencesByStorage } from './fencing.ts';
import { joinGroup } from './group/index.ts';
import { lockspaceNodes } from './lockspaces.ts';
import { hostOf } from './reservations/keys.ts';
import { decodeSlot, slotLength } from './witness/slot.ts';
import { slotArea } from './witness/slot-area.ts';

interface Cluster {
  readonly name: string;
  readonly nodeId: number;
}

/** A LUN with a gfs2. */
export interface SharedLun {
  readonly lockspace: string;
  /** The hosts that have attached the SR, and have not detached it. */
  readonly recorded: readonly number[];
  /** Reads a range, in bytes, from the LUN and not from a cache. */
  read(offset: number, length: number): Promise<Uint8Array>;
}

/** Milliseconds for three heartbeats. */
const observation = 6_000;

/** Names the other hosts that use a LUN. A host whose gfs2 has withdrawn has left the lockspace, but still writes heartbeats. */
export async function listLunUsers(
  cluster: Cluster,
  { lockspace, recorded, read }: SharedLun,
): Promise<readonly string[]> {
  const [start, end] = slotArea;
  const before = Buffer.from(await read(start, end - start));
  await sleep(observation);
  const beating = listBeating(cluster.name, before, Buffer.from(await read(start, end - start)));
  const mounted = await lockspaceNodes(lockspace);
  const members = (await askCorosync())?.members ?? [];
  // A power switch fences only the hosts of a lockspace that a running host has, too.
  const unfenced = fencesByStorage()
    ? []
    : members.flatMap(({ nodeId, online }) => (!online && recorded.includes(nodeId) ? [nodeId] : []));
  return [...new Set([...mounted, ...beating, ...unfenced])]
    .filter((host) => host !== cluster.nodeId)
    .map((host) => {
      const name =
        members.find(({ nodeId }) => nodeId === host)?.name ??
        (host === undefined ? 'a host of another cluster' : `node ${host}`);
      return unfenced.some((each) => each === host)
        ? `${name} (offline: start it, or run gfs2-sr cluster remove ${name})`
        : name;
    });
}

/** The hosts whose slots differ between two readings; undefined for a host of another cluster. */
export function listBeating(cluster: string, before: Buffer, after: Buffer): readonly (number | undefined)[] {
  return Array.from({ length: after.length / slotLength }, (_, index) => index * slotLength).flatMap((at) => {
    const [first, second] = [before, after].map((area) => area.subarray(at, at + slotLength)) as [
      Buffer,
      Buffer,
    ];
    if (first.equals(second)) return [];
    const slot = [decodeSlot(second), decodeSlot(first)].find((place) => typeof place === 'object');
    return slot?.state === 'left' ? [] : [slot && hostOf(cluster, slot.key)];
  });
}

/**
 * Lets one process of the cluster work on a LUN, until the result is disposed of or the process dies. Of two that come at once, at least
 * one fails.
 *
 * @throws PluginError `SRInUse`.
 */
export async function takeTurnOnLun(scsiId: string): Promise<AsyncDisposable> {
  await using joined = new AsyncDisposableStack();
  const group = joined.use(
    await joinGroup(`gfs2-sr:lun:${createHash('sha256').update(scsiId).digest('hex').slice(0, 32)}`),
  );
  for await (const event of group.events) {
    if (event.kind !== 'members') continue;
    const other = event.members.find(
      ({ nodeId, pid }) => nodeId !== group.self.nodeId || pid !== group.self.pid,
    );
    if (other === undefined) return joined.move();
    const host =
      (await askCorosync())?.members.find(({ nodeId }) => nodeId === other.nodeId)?.name ??
      `node ${other.nodeId}`;
    throw new PluginError(
      'SRInUse',
      `The process ${other.pid} of ${host} checks the LUN ${scsiId}. Wait until it has ended.`,
    );
  }
  throw new PluginError('ClusterNotRunning', 'Corosync has stopped on this host. Run: gfs2-sr cluster start');
}
