import { describeInstallation } from '../../volume/diagnostics/report.ts';
import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';

/** `gfs2-sr diagnostics` */
export async function diagnostics(args: readonly string[], terminal: Terminal): Promise<void> {
  if (readFlags(args, ['pool']).has('pool')) return await (await import('./pool.ts')).reportPool(terminal);
  for (const line of (await describeInstallation()).trimEnd().split('\n')) terminal.print(line);
}
