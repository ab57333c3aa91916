import { strict as assert } from 'node:assert';
import { installPackage } from '../lab/hosts.ts';
import type { LunName } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { completeCluster, setUpCluster, startCluster, stopCluster } from './support/cluster.ts';
import type { Host } from './support/host.ts';
import { activate, attachSr, detachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { expectNoTraces } from './support/traces.ts';
import { checkBlocks, longestGap, startWriter, type Writer } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };
const installations = 10;

export const upgrade: Scenario = {
  name: 'upgrade',
  letter: 'p',
  title: 'the package is installed again and again under a disk that is written, and removed',
  proves: `a disk goes on while the same package is installed over itself ${installations} times, as an upgrade is, and each installation snapshots it and grows it; a host that needs the package keeps it, and from one that does not it goes without a trace`,
  hosts: 2,
  minutes: 90,
  async run(stage) {
    const { hosts, host, step, afterwards } = stage;
    await stage.haveCluster();
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario p', 'qcow2');
    await attachSr(hosts, sr);
    const { key } = await createVolume(host(1), sr, 'written', 16);
    const stat = { sr: sr.uuid, key };
    const disk = await activate(host(1), await host(1).call('Volume.stat', stat));
    const writer = await startWriter(host(1), disk.device);
    afterwards(() => writer.stop().catch(() => {}));
    await installUnderIt(stage, sr, key, writer);
    await step('the disk is let go by the last installation', async () => {
      await writer.stop();
      const here = await checkBlocks(host(1), disk.device, writer);
      await disk.deactivate();
      const there = await activate(host(2), await host(2).call('Volume.stat', stat));
      await checkBlocks(host(2), there.device, writer);
      await there.deactivate();
      return `${here}, also on ${host(2).name}`;
    });
    await removeAndInstall(stage, sr);
  },
};

async function installUnderIt({ host, step }: Stage, sr: Sr, key: string, writer: Writer): Promise<void> {
  const volume = { sr: sr.uuid, key };
  await step(`${installations} installations while ${host(1).name} writes`, async () => {
    let size = (await host(1).call('Volume.stat', volume)).virtual_size;
    for (let done = 0; done < installations; done++) {
      await installPackage(host(1).machine);
      await writer.more(20, 120);
      const snapshot = await host(1).call('Volume.snapshot', volume);
      size += 4_194_304n;
      await host(1).call('Volume.resize', { ...volume, new_size: size });
      await writer.more(20, 120);
      await host(1).call('Volume.destroy', { sr: sr.uuid, key: snapshot.key });
    }
    return `${writer.count} blocks without an error, the longest write took ${longestGap(writer).toFixed(1)} s`;
  });
  await step('a removal meanwhile', async () => {
    const { exitCode, stderr } = await removePackage(host(1), 'any');
    assert.notEqual(exitCode, 0, 'the package of a running disk is removed');
    await writer.more(20, 120);
    const [sentence = ''] = /gfs2-iscsi-sr cannot be removed: .*/.exec(stderr) ?? [];
    assert(sentence.includes(sr.uuid), stderr);
    return sentence;
  });
}

async function removeAndInstall({ hosts, host, target, step }: Stage, sr: Sr): Promise<void> {
  const one = host(1);
  await step(`the package goes from ${one.name}`, async () => {
    await detachSr([one], sr);
    await stopCluster(one);
    await removePackage(one);
    await expectNoTraces(one, target);
    assert.deepEqual(await remainsOn(one), []);
    return 'no file and no process is left';
  });
  await step('and comes again', async () => {
    await installPackage(one.machine);
    await setUpCluster(one, hosts);
    await startCluster(one);
    await completeCluster(hosts);
    await attachSr([one], sr);
    assert.equal((await one.call('SR.ls', { sr: sr.uuid })).length, 1);
    return 'in the cluster, with the SR attached';
  });
}

async function removePackage(host: Host, expect?: 'any') {
  return await host.exec(['dpkg', '--purge', 'gfs2-iscsi-sr'], {
    timeout: 180_000,
    ...(expect === undefined ? {} : { expect }),
  });
}

/** Files and processes of the package, and of the cluster that it brings, on a host that has none of its own. */
async function remainsOn(host: Host): Promise<readonly string[]> {
  // Kernels have modules of these names, dpkg its notes, and the lab its tools.
  const foreign = ['/proc', '/sys', '/dev', '/usr/lib/modules', '/var/lib/dpkg', '/var/log', '/opt/lab'];
  const elsewhere = foreign.flatMap((folder) => ['-path', folder, '-prune', '-o']);
  const names = ['(', '-iname', '*gfs2*', '-o', '-iname', '*corosync*', '-o', '-name', 'dlm*', ')'];
  const files = await host.exec(['find', '/', ...elsewhere, ...names, '-print'], { timeout: 180_000 });
  const processes = await host.sh('grep -lF gfs2-iscsi-sr /proc/[0-9]*/maps 2>/dev/null || true');
  return `${files.stdout}${processes}`.split('\n').filter((line) => line !== '');
}
