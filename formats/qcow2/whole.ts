/** Finds out from the tables of a qcow2 image whether its file has lost its end. So it needs no record of the length. */
import { truncated } from '../driver/truncated.ts';
import { Tables } from './tables.ts';

/** The most L2 tables that a quick check reads for the last cluster alone. A migrating guest waits for that check. */
const fewTables = 2;

/** See FormatDriver.requireWhole. */
export function requireWholeQcow2(file: string, isThorough = false): void {
  using tables = new Tables(file);
  const { cluster, size } = tables.header;
  const l2Tables = tables.listL2Tables();
  const isExact = isThorough || l2Tables.filter((position) => position > 0).length <= fewTables;
  // The file often ends within its last cluster.
  if (!tables.isCountedFrom((isExact ? Math.floor : Math.ceil)(tables.length / cluster))) return;
  // After a crash, clusters are counted that were never written. Only the L2 tables tell which ones have data.
  const entries = cluster / tables.entryLength;
  let end = 0;
  for (const [table, position] of l2Tables.entries()) {
    if (position === 0) continue;
    for (const [index, { offset, used }] of tables.readClusters(position, entries).entries()) {
      const inDisk = Math.min(used, Number(size) - (table * entries + index) * cluster);
      if (inDisk > 0) end = Math.max(end, offset + inDisk);
    }
  }
  if (end > tables.length) throw truncated(file, tables.length, end);
}
