/** Checks this package, and the services that it needs. */
import packageJson from '../../package.json' with { type: 'json' };
import { hasCommand } from '../../src/commands/find-command.ts';
import { isSystemdHost } from '../../src/systemd/booted.ts';
import { unitStates } from '../../src/systemd/unit-states.ts';
import { installedVersion } from '../../src/version.ts';
import type { Check, Finding } from './findings.ts';
import { hasToolstack, installCommand } from './platform.ts';

/** Programs of the cluster, of gfs2 and of QEMU. */
const programs = ['corosync', 'dlm_controld', 'dlm_tool', 'mkfs.gfs2', 'qemu-img', 'qemu-storage-daemon'];
const timer = 'gfs2-sr-gc.timer';
/** xapi's service that calls plugins like ours. Some versions of XCP-ng do not install it by default. */
const caller = 'xapi-storage-script';

export const installationChecks: readonly Check[] = [
  { about: 'package', needed: true, run: packageItself },
  { about: 'garbage collection', needed: false, run: collection },
  { about: caller, needed: true, run: pluginCaller },
];

function packageItself(): Finding {
  const about = 'package';
  const missing = programs.filter((name) => !hasCommand(name));
  const version = `${packageJson.name} ${installedVersion()}`;
  if (missing.length === 0) return { about, state: 'fine', found: `${version}, with all its programs` };
  return {
    about,
    state: 'failed',
    found: `${version}, without ${missing.join(', ')}`,
    mend: hasCommand('apt-get')
      ? 'apt-get install corosync dlm-controld gfs2-utils qemu-system-common qemu-utils'
      : `yum reinstall ${packageJson.name}`,
  };
}

async function collection(): Promise<Finding> {
  const about = 'garbage collection';
  if (!isSystemdHost()) throw new Error('this host has no systemd');
  const active = (await unitStates([timer])).get(timer)?.active;
  return active === 'active'
    ? { about, state: 'fine', found: `${timer} is active` }
    : {
        about,
        state: 'warning',
        found: `${timer} is ${active ?? 'unknown'}, so unused images are never merged`,
        mend: `systemctl daemon-reload && systemctl start ${timer}`,
      };
}

async function pluginCaller(): Promise<Finding | readonly Finding[]> {
  if (!hasToolstack()) return [];
  const unit = `${caller}.service`;
  const state = (await unitStates([unit])).get(unit);
  if (state?.active === 'active') return { about: caller, state: 'fine', found: 'runs' };
  const start = `systemctl enable --now ${unit}`;
  return {
    about: caller,
    state: 'failed',
    ...(state?.load === 'not-found'
      ? {
          found: 'is not installed, so xapi cannot use the plugin',
          mend: `${installCommand([caller], [caller])} && ${start}`,
        }
      : { found: `is ${state?.active ?? 'unknown'}, so xapi cannot use the plugin`, mend: start }),
  };
}
