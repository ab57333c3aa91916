import { datapaths } from '../plugins/datapath/datapaths.ts';
import { volumePlugin } from '../plugins/volume/calls.ts';
import type { Plugin } from '../src/smapi/interface.ts';

/** An installed plugin. */
export interface InstalledPlugin {
  /** `volume` or `datapath`. */
  readonly kind: 'volume' | 'datapath';
  /** The name of its folder: xapi's queue for a volume plugin, or the URI scheme for a datapath plugin. */
  readonly name: string;
  /** The main program, relative to the project's root. */
  readonly main: string;
  readonly calls: Plugin;
}

/** All plugins that `make install` installs. */
export const plugins: readonly InstalledPlugin[] = [
  { kind: 'volume', name: 'org.xen.xapi.storage.gfs2', main: 'plugins/volume/main.ts', calls: volumePlugin },
  ...datapaths.map(({ name, calls }) => ({
    kind: 'datapath' as const,
    name,
    main: 'plugins/datapath/main.ts',
    calls,
  })),
];

/** A program in `/usr/sbin`. */
export interface InstalledProgram {
  readonly name: string;
  /** The main program, relative to the project's root. */
  readonly main: string;
}

/** All programs that `make install` installs. */
export const programs: readonly InstalledProgram[] = [
  { name: 'gfs2-sr', main: 'cli/main.ts' },
  { name: 'gfs2-sr-pool', main: 'cluster/monitor/main.ts' },
  { name: 'gfs2-sr-figures', main: 'volume/metrics/main.ts' },
  { name: 'gfs2-sr-host', main: 'cli/pool/host-main.ts' },
  { name: 'gfs2-sr-validate', main: 'cli/validate/worker-main.ts' },
  { name: 'gfs2-sr-new-path', main: 'cluster/agents/new-path-main.ts' },
  { name: 'gfs2-sr-fence-storage', main: 'cluster/agents/storage-main.ts' },
  { name: 'gfs2-sr-fence-ipmi', main: 'cluster/agents/ipmi-main.ts' },
];
