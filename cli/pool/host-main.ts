/**
 * `gfs2-sr-host`, which xapi runs for another host of the pool: /etc/xapi.d/plugins/gfs2-sr-host METHOD_CALL.
 * Its answer is XML-RPC, as for all plugins of xapi.
 */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import {
  closePorts,
  openPorts,
  reloadCorosync,
  setUpCluster,
  startCluster,
  stopCluster,
} from '../../cluster/control.ts';
import { hostFiles } from '../../cluster/host-files.ts';
import type { HostCalls } from '../../cluster/pool/host-calls.ts';
import { readKey } from '../../cluster/pool/key.ts';
import { planCluster } from '../../cluster/pool/plan.ts';
import { readPool } from '../../cluster/pool/pool.ts';
import { deselectStack, readStackSetting, selectStack } from '../../cluster/pool/stack-setting.ts';
import { clusterState } from '../../cluster/status.ts';
import { run } from '../../src/commands/run.ts';
import { readInitiatorName } from '../../src/iscsi/initiator-name.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { installedVersion } from '../../src/version.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { findIssues } from '../preflight/index.ts';
import { hasWatchdogForHa } from '../preflight/machine.ts';

const version = installedVersion();
/** Milliseconds for a request to xapi. */
const limit = 30_000;

type Arguments = Readonly<Record<string, string>>;

const calls: { readonly [Name in keyof HostCalls]: (args: Arguments) => Promise<HostCalls[Name]> } = {
  grow: async (args) => await (await import('../../volume/volumes/grow-on-host.ts')).answerGrowth(args),
  limit: async (args) => await (await import('../../volume/volumes/limits.ts')).answerLimits(args),
  async look() {
    const findings = await findIssues();
    return {
      version,
      initiator: readInitiatorName(),
      lacks: findings.map(({ about, state, found, mend = '' }) => ({
        about,
        found,
        mend,
        needed: state === 'failed',
      })),
    };
  },
  async 'set-up'() {
    const plan = await withXenApi(limit, async (xapi) =>
      planCluster(await readPool(xapi), await readKey(xapi)),
    );
    const { restartNeeded } = await setUpCluster(plan);
    selectStack();
    // A failure is part of the answer, because corosync must still read the new configuration.
    const firewall = await openPorts().then(
      (opened) => (opened === undefined ? {} : { opened }),
      (error: unknown) => ({ notOpened: messageOf(error) }),
    );
    return { digest: digest(), runsWithAnother: restartNeeded, ...firewall };
  },
  async reload() {
    await reloadCorosync();
    return {};
  },
  start: () => startCluster(),
  async stop() {
    await stopCluster();
    deselectStack();
    await closePorts();
    return {};
  },
  status: async () => ({
    version,
    digest: digest(),
    cluster: await clusterState(),
    stack: readStackSetting(),
    hasWatchdog: await hasWatchdogForHa(),
  }),
  async report() {
    const { reportHost } = await import('../../cluster/report/host-report.ts');
    return await reportHost((await import('../../volume/diagnostics/report.ts')).describeHost);
  },
  async 'restart-xapi'() {
    await run('systemctl', ['--no-block', 'restart', 'xapi.service']);
    return {};
  },
};

/** A digest of the files that must be equal on all hosts. */
function digest(): string {
  const hash = createHash('sha256');
  for (const file of [hostFiles.corosyncConf, hostFiles.corosyncKey]) {
    try {
      hash.update(readFileSync(file));
    } catch {
      return '';
    }
  }
  return hash.digest('hex');
}

async function main(request: string): Promise<string> {
  const name = /<methodName>([a-z-]+)<\/methodName>/.exec(request)?.[1] ?? '';
  if (!Object.hasOwn(calls, name)) return failure(`gfs2-iscsi-sr ${version} there has no call "${name}"`);
  try {
    return success(JSON.stringify(await calls[name as keyof HostCalls](argumentsOf(request))));
  } catch (error) {
    return failure(messageOf(error));
  }
}

/** Reads the arguments of a call. They are uuids and numbers, so XML escapes nothing in them. */
function argumentsOf(request: string): Arguments {
  const members = request.matchAll(/<name>(\w+)<\/name>\s*<value>(?:<string>)?([^<]*)</g);
  return Object.fromEntries(members.map(([, name = '', value = '']) => [name, value]));
}

function success(value: string): string {
  return response(
    `<member><name>Status</name><value>Success</value></member>${member('Value', text(value))}`,
  );
}

function failure(sentence: string): string {
  const description = `<array><data>${['GFS2_SR', sentence].map((each) => `<value>${text(each)}</value>`).join('')}</data></array>`;
  return response(
    `<member><name>Status</name><value>Failure</value></member>${member('ErrorDescription', description)}`,
  );
}

function response(members: string): string {
  return `<?xml version="1.0"?><methodResponse><params><param><value><struct>${members}</struct></value></param></params></methodResponse>`;
}

function member(name: string, value: string): string {
  return `<member><name>${name}</name><value>${value}</value></member>`;
}

function text(value: string): string {
  return value.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

void main(process.argv[3] ?? '').then((answer) => {
  process.stdout.write(answer);
});
