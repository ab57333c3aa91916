/**
 * `gfs2-sr-pool.service`: guards the LUNs of this host's shared SRs, and fences lost hosts by taking their registrations away.
 * It touches no filesystem of an SR, and waits for no storage itself.
 */
import { readFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { notifySystemd } from '../../src/systemd/notify.ts';
import { isShuttingDown } from '../../src/systemd/shutdown.ts';
import { rest } from '../../src/wait.ts';
import { ArraySpaceMonitor } from '../array-space/monitor.ts';
import { mountedLuns } from '../array-space/mounted-luns.ts';
import { type AnswerTo, type Request, serveRequests } from '../guard/requests.ts';
import { removeSuspendable, resumeIoOf, suspendIoOf } from '../guard/suspendable-device.ts';
import { serveScripts } from '../ha/script-socket.ts';
import { followXapi } from '../ha/xapi-health.ts';
import { hostFiles } from '../host-files.ts';
import { joinPort } from '../members/invitation.ts';
import { Invitations } from '../members/invitations.ts';
import { plugLate } from '../pool/late-plug.ts';
import { tryOpenPorts } from '../ports.ts';
import { KernelPath } from '../reservations/index.ts';
import { decisionRecord } from './decision-record.ts';
import { followPool } from './follow-pool.ts';
import { haHost } from './ha-host.ts';
import { followKernelFaults } from './kernel-faults.ts';
import { kernelHost } from './kernel-host.ts';
import { latePlugHost } from './late-plug-host.ts';
import { Monitor } from './monitor.ts';
import { leaveAtShutdown } from './shutdown.ts';
import { Watchdog } from './watchdog.ts';
import { xapiService } from './xapi-service.ts';

/** Milliseconds between two signs of life. */
const beat = 2_000;

async function main(): Promise<void> {
  const start = `The monitor starts, ${Math.round(uptime())} s after the boot.`;
  void decisionRecord.add({ began: [start], ended: [], facts: [] });
  const monitor = new Monitor(kernelHost);
  const invitations = new Invitations(
    monitor.members,
    () => readFileSync(hostFiles.corosyncKey),
    joinPort,
    (isInviting) => tryOpenPorts((line) => log('info', line), { isInviting }),
  );
  const watchdog = new Watchdog();
  const ha = monitor.addHa(haHost(watchdog));
  const arraySpace = new ArraySpaceMonitor({
    luns: mountedLuns,
    openPath: ({ name, address }) => new KernelPath(`${name} (${address})`, `/dev/${name}`),
    suspend: suspendIoOf,
    // The LUNs of the other monitor may be suspended, because others may be fencing this host. It resumes them itself.
    resume: (device) =>
      resumeIoOf(
        device,
        monitor.luns.list.map(({ scsiId }) => scsiId),
      ),
  });
  const ending = new AbortController();
  // A busy systemd answers late. Heartbeats continue meanwhile, because the next monitor inherits the time without them.
  const isLeaving = stopRequest()
    .then(() => (ha.replica.state !== undefined || monitor.luns.list.length > 0) && isShuttingDown())
    .catch(() => false)
    .finally(() => ending.abort());
  const server = await serveRequests(async (request) => {
    if (request.call === 'resume') arraySpace.resume(request.device);
    if (request.call === 'ha') return ha.summary ?? null;
    if (request.call === 'confirm-off') await ha.confirmOff();
    return await answer(monitor, invitations, request);
  });
  const scripts = await serveScripts(ha.scripts);
  const following = [
    // This also opens the cluster's ports: after an upgrade, and at the boot of a host that saves no rules.
    invitations.updateFirewall(),
    monitor.followCluster(ending.signal),
    monitor.luns.watch(ending.signal),
    monitor.followQuorum(ending.signal),
    monitor.followMembers(ending.signal),
    monitor.stalemate.watch(ending.signal),
    ha.follow(ending.signal),
    followXapi(ha, xapiService, kernelHost.reset, ending.signal),
    followPool(ending.signal),
    plugLate(latePlugHost, () => monitor.isQuorate, ending.signal),
    followKernelFaults(
      () => monitor.luns.list.length > 0,
      (event) => arraySpace.handle(event),
      ending.signal,
    ),
    arraySpace.follow(ending.signal),
  ];
  notifySystemd('READY=1');
  while (!ending.signal.aborted) {
    notifySystemd('WATCHDOG=1');
    const luns = monitor.luns.list;
    // If the array can forget a fence, the others rely on the reset of a host that hangs.
    if (luns.some(({ forgets }) => forgets)) watchdog.loadDriver();
    watchdog.update(ha.lease.state, luns.length > 0);
    await rest(beat, ending.signal);
  }
  if (await isLeaving) await leaveAtShutdown(monitor.luns, ha, removeSuspendable);
  // With a lease, the watchdog resets this host unless a new monitor starts.
  watchdog.update(ha.lease.state, false);
  scripts.close();
  server.close();
  await Promise.race([Promise.all([...following, invitations.close()]), sleep(beat)]);
  // This comes last, because the steps above can still decide to hold it.
  kernelHost.holdDlm(false);
}

function stopRequest(): Promise<unknown> {
  return new Promise((resolve) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, resolve);
  });
}

async function answer(
  monitor: Monitor,
  invitations: Invitations,
  request: Request,
): Promise<AnswerTo<Request['call']>> {
  if (request.call === 'invite') return await invitations.make();
  if (request.call === 'doubt') return await monitor.mayHaveBeenLost();
  if (request.call === 'waits') return monitor.waits;
  if (request.call === 'guard') await monitor.luns.guard(request.scsiId);
  if (request.call === 'check') await monitor.luns.reach(request.scsiId);
  if (request.call === 'release') await monitor.luns.release(request.scsiId);
  if (request.call === 'clear') await monitor.luns.clear(request.scsiId);
  if (request.call === 'fence') await monitor.fence(request.host);
  if (request.call === 'validate') await monitor.validate(request.group);
  if (request.call === 'recount') await monitor.members.recount();
  if (request.call === 'leave') await monitor.members.leave();
  if (request.call === 'remove') await monitor.members.remove(request.host);
  return monitor.luns.list;
}

void main().then(
  () => process.exit(0),
  (error: Error) => {
    log('error', `gfs2-sr-pool: ${error.message}`);
    process.stderr.write(`gfs2-sr-pool: ${error.message}\n`);
    process.exit(1);
  },
);
