/** Checks the machine: memory, clock, watchdog, and the host's own programs. */
import { existsSync, statSync } from 'node:fs';
import { hasCommand } from '../../src/commands/find-command.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { posix } from '../../src/posix/index.ts';
import { listFolder, readText } from '../../src/proc.ts';
import type { Check, Finding } from './findings.ts';
import { moduleAvailability } from './kernel.ts';
import { hasToolstack, installCommand } from './platform.ts';

/**
 * The required and the recommended available memory in MiB. corosync locks its memory, processes in standby
 * take up to 130, a running disk takes 2 to 4, and gfs2 needs a cache.
 */
const memory = { least: 256, enough: 512 } as const;

export const machineChecks: readonly Check[] = [
  { about: 'memory', needed: true, run: freeMemory },
  { about: 'clock', needed: false, run: clock },
  { about: 'watchdog', needed: false, run: watchdog },
  {
    about: 'crashes',
    needed: false,
    run: () => judgeCrashes(readText('/proc/sys/kernel/panic_on_oops'), readText('/proc/sys/kernel/panic')),
  },
  { about: "host's programs", needed: true, run: programs },
];

function freeMemory(): Finding {
  const available = /^MemAvailable:\s+(\d+) kB$/m.exec(readText('/proc/meminfo') ?? '')?.[1];
  if (available === undefined) throw new Error('/proc/meminfo does not show the available memory');
  const mebibytes = Math.floor(Number(available) / 1024);
  const found = `${mebibytes} MiB available`;
  if (mebibytes >= memory.enough) return { about: 'memory', state: 'fine', found };
  return {
    about: 'memory',
    state: mebibytes < memory.least ? 'failed' : 'warning',
    found: `${found}, and the cluster with some disks needs ${memory.enough}`,
    mend: hasToolstack()
      ? '/opt/xensource/libexec/xen-cmdline --set-xen dom0_mem=4096M,max:4096M && reboot'
      : 'stop the largest processes: ps -e -o rss,args --sort -rss | head',
  };
}

function clock(): Finding {
  if (posix().isClockSynchronised()) return { about: 'clock', state: 'fine', found: 'synchronised' };
  return {
    about: 'clock',
    state: 'warning',
    found: 'not synchronised, so logs of hosts cannot be compared, and xapi refuses hosts',
    mend: hasCommand('chronyd')
      ? 'systemctl enable chronyd && systemctl restart chronyd'
      : installCommand(['chrony'], ['chrony']),
  };
}

/**
 * The watchdog resets a host that has lost the cluster. Without it, another host must switch off its power.
 */
async function watchdog(): Promise<Finding> {
  const about = 'watchdog';
  const [device] = listFolder('/dev').filter((name) => /^watchdog\d*$/.test(name));
  if (device !== undefined) {
    const identity = readText(`${hostPaths.sys}/class/watchdog/watchdog0/identity`);
    return {
      about,
      state: 'fine',
      found: `/dev/${device}${identity === undefined ? '' : ` (${identity})`}`,
    };
  }
  const candidates = [
    ...(existsSync('/proc/xen/capabilities') ? ['xen_wdt'] : []),
    ...(existsSync('/dev/ipmi0') ? ['ipmi_watchdog'] : []),
    ...['wdat_wdt', 'softdog'],
  ];
  for (const name of candidates) {
    if ((await moduleAvailability(name)) !== 'loadable') continue;
    return {
      about,
      state: 'warning',
      found: `none is loaded, and there is the module ${name}`,
      mend: `echo ${name} > /etc/modules-load.d/watchdog.conf && modprobe ${name}`,
    };
  }
  return {
    about,
    state: 'warning',
    found: 'none, so this host stays down if it hangs',
    mend: 'reset it by hand then, or give gfs2-sr cluster set-up a fencing device for it, such as its IPMI',
  };
}

/** Whether this host has a watchdog, or the monitor can load that of Xen. */
export async function hasWatchdogForHa(): Promise<boolean> {
  if (statSync('/dev/watchdog', { throwIfNoEntry: false })?.isCharacterDevice()) return true;
  return existsSync('/proc/xen/capabilities') && (await moduleAvailability('xen_wdt')) === 'loadable';
}

/**
 * Checks that a host restarts after a kernel crash. Until then, other hosts wait for its locks.
 *
 * @param onOops kernel.panic_on_oops: 0 if the kernel continues after a crash.
 * @param seconds kernel.panic: the delay of the restart; 0 for no restart.
 */
export function judgeCrashes(onOops: string | undefined, seconds: string | undefined): Finding {
  const about = 'crashes';
  if (onOops === undefined || seconds === undefined) throw new Error('/proc/sys/kernel does not say it');
  if (onOops !== '0' && seconds !== '0')
    return { about, state: 'fine', found: 'the host restarts after a kernel crash' };
  return {
    about,
    state: 'warning',
    found:
      onOops === '0'
        ? 'the host continues after a kernel crash, and other hosts may wait for its locks'
        : 'the host stops after a kernel crash, and only a watchdog resets it',
    mend: "printf 'kernel.panic_on_oops = 1\\nkernel.panic = 10\\n' > /etc/sysctl.d/60-gfs2-sr.conf && sysctl --system",
  };
}

/** Programs that the host must provide, with their packages for rpm and dpkg. */
const needed = {
  dmsetup: ['device-mapper', 'dmsetup'],
  iscsiadm: ['iscsi-initiator-utils', 'open-iscsi'],
  'nbd-client': ['nbd', 'nbd-client'],
  sg_inq: ['sg3_utils', 'sg3-utils'],
  ss: ['iproute', 'iproute2'],
} as const;

function programs(): Finding {
  const about = "host's programs";
  const missing = Object.entries(needed).filter(([name]) => !hasCommand(name));
  if (missing.length === 0) return { about, state: 'fine', found: Object.keys(needed).join(', ') };
  return {
    about,
    state: 'failed',
    found: `missing: ${missing.map(([name]) => name).join(', ')}`,
    mend: installCommand(
      missing.map(([, [rpm]]) => rpm),
      missing.map(([, [, deb]]) => deb),
    ),
  };
}
