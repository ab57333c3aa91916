/** Estimates how much of a qcow2 image its child hides. Each pass of garbage collection asks that for each running disk. */
import { Tables } from './tables.ts';

/** Entries of an L2 table that are read at once. They describe 128 MiB of a disk in an SR. */
const sliceEntries = 1024;
/** The most slices that are read from the parent, and the most of them with data. */
const [mostProbes, mostWithData] = [256, 32];
/** A prime, by which the probes spread over the disk and never repeat. */
const stride = 1_000_003;

/** See FormatDriver.estimateFreed. Exact for small disks. For big ones, each call reads other parts. */
export function estimateOverlap(child: string, parent: string): number | undefined {
  using upper = new Tables(child);
  using lower = new Tables(parent);
  const { cluster } = upper.header;
  const perTable = cluster / upper.entryLength / sliceEntries;
  if (cluster !== lower.header.cluster || upper.entryLength !== lower.entryLength || perTable < 1)
    return undefined;
  const below = lower.listL2Tables();
  const shared = upper.listL2Tables().flatMap((above, index) => {
    const under = below[index] ?? 0;
    return above > 0 && under > 0 ? [{ above, under }] : [];
  });
  const slices = shared.length * perTable;
  const start = Math.floor(Math.random() * slices);
  let [probes, withData, hidden] = [0, 0, 0];
  for (; probes < Math.min(slices, mostProbes) && withData < mostWithData; probes++) {
    const slice = (start + probes * stride) % slices;
    const { above, under } = shared[Math.floor(slice / perTable)] as (typeof shared)[number];
    const at = (slice % perTable) * sliceEntries * upper.entryLength;
    const held = lower.readClusters(under + at, sliceEntries);
    if (!held.some(({ offset }) => offset > 0)) continue;
    withData++;
    hidden += upper
      .readClusters(above + at, sliceEntries)
      .filter(({ offset, isZero }, index) => (offset > 0 || isZero) && held[index]?.offset !== 0).length;
  }
  return Math.round((shared.length + (hidden * slices) / Math.max(probes, 1)) * cluster);
}
