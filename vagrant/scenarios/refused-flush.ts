import { strict as assert } from 'node:assert';
import { scsiId } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import type { Volume } from './support/smapi.ts';
import { activate, attachAfterBoot, attachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';

/** Each kind of disk has an SR of its own, because gfs2 withdraws after the first refusal. */
const luns = { qcow2: 1, raw: 2, fast: 20 } as const;
type Kind = keyof typeof luns;

/** A disk that runs on the second host. */
interface Trial {
  readonly kind: Kind;
  readonly sr: Sr;
  readonly volume: Volume;
  readonly device: string;
  /** The first host's paths to the LUN. */
  readonly paths: readonly string[];
}

export const refusedFlush: Scenario = {
  name: 'refused-flush',
  title: 'a host loses its right to write between a write and its flush, and does not know',
  proves: 'the flush is not acknowledged, or the written block is there after the replay',
  hosts: 2,
  async run(stage) {
    const { host, step } = stage;
    const [heir, fenced] = [host(1), host(2)];
    // With power fencing, no monitor watches reservations. So none resets the host before its flush.
    await stage.haveCluster();
    const trials: Trial[] = [];
    for (const kind of Object.keys(luns) as Kind[]) trials.push(await prepare(stage, kind));
    const acknowledged = new Set<Kind>();
    for (const { kind, device, paths } of trials) {
      await step(`a ${kind} disk`, async () => {
        await write(fenced, device, 1, 'direct,dsync');
        await write(fenced, device, 9, 'direct');
        await persist(heir, paths.slice(0, 1), '--reserve --param-rk=1 --prout-type=5');
        const answer = await flush(fenced, device);
        if (answer === 'succeeds') acknowledged.add(kind);
        return `the flush ${answer}`;
      });
    }
    await step(`${fenced.name} is reset`, async () => {
      await fenced.machine.powerCut();
      for (const { paths } of trials) await persist(heir, paths.slice(0, 1), '--clear --param-rk=1');
      await eventually('its fence', { within: 240 }, async () => assert(stage.fenceEvents().length > 0));
      await fenced.machine.start(240_000);
      for (const { sr } of trials) await attachAfterBoot(fenced, sr);
      return 'it has its SRs again';
    });
    for (const { kind, volume } of trials) {
      await step(`the ${kind} disk on ${heir.name}`, async () => {
        const { device, deactivate } = await activate(heir, volume);
        const [hasFirst, hasLast] = [await has(heir, device, 1), await has(heir, device, 9)];
        await deactivate();
        assert(hasFirst && (hasLast || !acknowledged.has(kind)), 'an acknowledged block is lost');
        return hasLast ? 'both blocks are there' : 'only the block without an acknowledgement is missing';
      });
    }
    assert(acknowledged.size < trials.length, 'the array has refused no flush');
  },
};

async function prepare(stage: Stage, kind: Kind): Promise<Trial> {
  const { host, target } = stage;
  const lun = await target.lun({ target: 'pool', number: luns[kind] });
  const sr = await temporarySr(stage, host(1), lun, kind, kind);
  await attachSr([host(1), host(2)], sr);
  // The array would refuse a flush of its cache. Without a cache, only gfs2 can report the refusal.
  await host(2).sh(
    'for path; do echo "temporary write through" | tee /sys/block/$path/device/scsi_disk/*/cache_type; done',
    await host(2).paths(scsiId(lun)),
  );
  const volume = await createVolume(host(2), sr, kind, 16);
  const { device } = await activate(host(2), volume);
  const paths = await host(1).paths(scsiId(lun));
  await persist(host(1), paths, '--register --param-sark=1');
  return { kind, sr, volume, device, paths };
}

async function persist(host: Host, paths: readonly string[], action: string): Promise<void> {
  await host.sh(`for path; do sg_persist --out ${action} "/dev/$path" || exit; done`, paths);
}

async function write(host: Host, device: string, mebibyte: number, flags: string): Promise<void> {
  await host.sh(
    `echo written | dd of="$1" bs=4096 seek=${mebibyte * 256} conv=sync oflag=${flags} status=none`,
    [device],
  );
}

async function has(host: Host, device: string, mebibyte: number): Promise<boolean> {
  const block = await host.sh(`dd if="$1" bs=4096 skip=${mebibyte * 256} count=1 iflag=direct status=none`, [
    device,
  ]);
  return block.startsWith('written');
}

/** A flush that hangs cannot be killed, so it runs in the background. A fenced host is reset long before this gives up. */
async function flush(host: Host, device: string): Promise<string> {
  const script = [
    'answer=$(mktemp)',
    '(sync "$1" && echo succeeds || echo fails) >"$answer" 2>/dev/null </dev/null &',
    'for second in $(seq 20); do [ -s "$answer" ] || sleep 1; done',
    'cat "$answer"',
  ].join('\n');
  return (await host.sh(script, [device])).trim() || 'hangs';
}
