import { strict as assert } from 'node:assert';
import { scsiId } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import type { Volume } from './support/smapi.ts';
import { activate, attachAfterBoot, attachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';

/** The first bytes of the block that ends an entry of gfs2's journal: GFS2_MAGIC and GFS2_METATYPE_LH. */
const logHeader = '0116197000000008';

/** A kind of disk, and the moment from which the array refuses its host. */
interface Plan {
  readonly kind: 'qcow2' | 'raw' | 'fast';
  readonly from: 'the flush' | "the journal's last block";
  /** Each has an SR of its own, because gfs2 withdraws after the first refusal. */
  readonly lun: number;
}

const plans: readonly Plan[] = [
  { kind: 'raw', from: "the journal's last block", lun: 300 },
  { kind: 'qcow2', from: 'the flush', lun: 1 },
  { kind: 'raw', from: 'the flush', lun: 2 },
  { kind: 'fast', from: 'the flush', lun: 20 },
];

/** A disk that runs on the second host. */
interface Trial extends Plan {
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
    for (const plan of plans) trials.push(await prepare(stage, plan));
    const acknowledged = new Set<Trial>();
    for (const trial of trials) {
      await step(`a ${trial.kind} disk is refused from ${trial.from} on`, async () => {
        const answer = await refuse(stage, trial);
        if (answer === 'succeeds') acknowledged.add(trial);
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
    for (const trial of trials) {
      await step(`the ${trial.kind} disk of LUN ${trial.lun} on ${heir.name}`, async () => {
        const { device, deactivate } = await activate(heir, trial.volume);
        const [hasFirst, hasLast] = [await has(heir, device, 1), await has(heir, device, 9)];
        await deactivate();
        assert(hasFirst && (hasLast || !acknowledged.has(trial)), 'an acknowledged block is lost');
        return hasLast ? 'both blocks are there' : 'only the block without an acknowledgement is missing';
      });
    }
    assert(acknowledged.size < trials.length, 'the array has refused no flush');
  },
};

async function prepare(stage: Stage, plan: Plan): Promise<Trial> {
  const { host, target } = stage;
  const { kind } = plan;
  const lun = await target.lun({ target: 'pool', number: plan.lun });
  const sr = await temporarySr(stage, host(1), lun, `${kind}-${plan.lun}`, kind);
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
  return { ...plan, sr, volume, device, paths };
}

/** Writes two blocks, and lets the array refuse the host during the second one. Returns what happens to its flush. */
async function refuse({ host, target }: Stage, { from, device, paths }: Trial): Promise<string> {
  const reserve = () => persist(host(1), paths.slice(0, 1), '--reserve --param-rk=1 --prout-type=5');
  await host(2).sh(`${write(1)} && sync "$1"`, [device]);
  if (from === 'the flush') {
    await host(2).sh(write(9), [device]);
    await reserve();
    return await answerOf(host(2), 'sync "$1"', device);
  }
  // No other SR may write to its journal meanwhile. This would hang after a withdrawal, so this trial is the first.
  await host(2).sh('sync');
  let answer: Promise<string>;
  {
    await using held = await target.holdWrites(logHeader);
    answer = answerOf(host(2), `${write(9)} && sync "$1"`, device);
    await held.untilFirst();
    await reserve();
  }
  return await answer;
}

async function persist(host: Host, paths: readonly string[], action: string): Promise<void> {
  await host.sh(`for path; do sg_persist --out ${action} "/dev/$path" || exit; done`, paths);
}

/** The command that writes a block to the device `$1`. */
function write(mebibyte: number): string {
  return `echo written | dd of="$1" bs=4096 seek=${mebibyte * 256} conv=sync oflag=direct status=none`;
}

async function has(host: Host, device: string, mebibyte: number): Promise<boolean> {
  const block = await host.sh(`dd if="$1" bs=4096 skip=${mebibyte * 256} count=1 iflag=direct status=none`, [
    device,
  ]);
  return block.startsWith('written');
}

/** A flush that hangs cannot be killed, so it runs in the background. A fenced host is reset long before this gives up. */
async function answerOf(host: Host, flush: string, device: string): Promise<string> {
  const script = [
    'answer=$(mktemp)',
    `(${flush} && echo succeeds || echo fails) >"$answer" 2>/dev/null </dev/null &`,
    'for second in $(seq 40); do [ -s "$answer" ] || sleep 1; done',
    'cat "$answer"',
  ].join('\n');
  return (await host.sh(script, [device])).trim() || 'hangs';
}
