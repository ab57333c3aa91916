/** Checks the kernel: its version, its modules, and its formats of gfs2. */
import { existsSync } from 'node:fs';
import { release } from 'node:os';
import { hostPaths } from '../../src/host-paths.ts';
import { commonFormat, isKnownFormat } from '../../volume/layout/gfs2-format.ts';
import type { Check, Finding } from './findings.ts';
import { installCommand, toolstackVersion } from './platform.ts';

/** The required modules by their names in sysfs, with their purpose. */
const modules = {
  gfs2: { needed: true, purpose: 'the filesystem of SRs' },
  dlm: { needed: true, purpose: 'the locks of all hosts' },
  sctp: { needed: true, purpose: 'the locks of all hosts over several networks' },
  iscsi_tcp: { needed: true, purpose: 'the way to the array' },
  nbd: { needed: true, purpose: 'disks in qcow2' },
  loop: { needed: false, purpose: 'disks in raw' },
  dm_multipath: { needed: false, purpose: 'several paths to the array' },
} as const;

export const kernelChecks: readonly Check[] = [
  { about: 'kernel', needed: true, run: version },
  ...Object.entries(modules).map(([name, { needed, purpose }]) => ({
    about: `module ${name}`,
    needed,
    run: () => checkModule(name, needed, purpose),
  })),
  { about: 'format of gfs2', needed: true, run: format },
];

function version(): Finding {
  const [major = 0, minor = 0] = release().split('.').map(Number);
  const found = `Linux ${release()}`;
  if (major > 4 || (major === 4 && minor >= 19)) return { about: 'kernel', state: 'fine', found };
  return {
    about: 'kernel',
    state: 'failed',
    found: `${found}, and 4.19 is the oldest that is supported`,
    mend: 'upgrade this host, such as to XCP-ng 8.3',
  };
}

async function checkModule(name: string, needed: boolean, purpose: string): Promise<Finding> {
  const about = `module ${name}`;
  if (existsSync(`${hostPaths.sys}/module/${name}`)) return { about, state: 'fine', found: 'loaded' };
  const way = await moduleAvailability(name);
  if (way === 'loadable') return { about, state: 'fine', found: 'there, and loaded when it is needed' };
  const state = needed ? 'failed' : 'warning';
  if (way === 'forbidden') {
    return {
      about,
      state,
      found: `a file in /etc/modprobe.d prevents loading it. It is needed for ${purpose}`,
      mend: `sed -i -E '/^install +${name} /d' /etc/modprobe.d/*.conf`,
    };
  }
  if (!existsSync(`/lib/modules/${release()}`)) {
    return {
      about,
      state,
      found: `all modules of the running kernel are missing, for example after an update. This one is needed for ${purpose}`,
      mend: 'reboot',
    };
  }
  const toolstack = toolstackVersion();
  return {
    about,
    state,
    found: `this kernel was built without it. It is needed for ${purpose}`,
    mend:
      toolstack === undefined
        ? `${installCommand(['kernel-modules-extra'], [`linux-image-${process.arch === 'arm64' ? 'arm64' : 'amd64'}`])} && reboot`
        : `use the kernel of XCP-ng 8.3, which has it: that of ${toolstack} has not`,
  };
}

/** Whether modprobe(8) would load a module. Does not load it. */
export async function moduleAvailability(name: string): Promise<'loadable' | 'forbidden' | 'missing'> {
  const { run } = await import('../../src/commands/run.ts');
  const { exitCode, stdout, stderr } = await run('modprobe', ['--show-depends', name], {
    // Right after an installation the host is busy, because xapi queries each new plugin many times.
    timeout: 60_000,
    expect: [0, 1],
  });
  // An `install` line runs another program, such as /bin/true, in place of loading the module.
  if (/^install /m.test(stdout)) return 'forbidden';
  if (exitCode === 0) return 'loadable';
  if (/not found/i.test(stderr)) return 'missing';
  throw new Error(stderr.trim());
}

async function format(): Promise<readonly Finding[]> {
  // Without gfs2, its own check has already failed.
  if (!(await isAvailable('gfs2'))) return [];
  const newer = commonFormat + 1;
  return [
    {
      about: 'format of gfs2',
      state: 'fine',
      found: isKnownFormat(newer)
        ? `${commonFormat}, in which SRs are made, and ${newer}`
        : `${commonFormat}, in which SRs are made; one that was made in ${newer} cannot be attached here`,
    },
  ];
}

/** Whether a module is loaded, or can be loaded. */
async function isAvailable(name: string): Promise<boolean> {
  return existsSync(`${hostPaths.sys}/module/${name}`) || (await moduleAvailability(name)) === 'loadable';
}
