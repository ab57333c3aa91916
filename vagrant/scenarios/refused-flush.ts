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

/** Each kind of disk has an SR of its own, because gfs2 withdraws after the first refusal. */
const luns = { qcow2: 1, raw: 2, fast: 20 } as const;
type Kind = keyof typeof luns;

/** A disk that runs on the second host. */
interface Trial {
  readonly kind: Kind;
  readonly volume: Volume;
  readonly device: string;
  /** The first host's paths to the LUN. */
  readonly paths: readonly string[];
}

/** Writes a block, and lets the array refuse the second host. Returns what happens to the block's flush. */
type Refusal = (stage: Stage, trial: Trial) => Promise<string>;

export const refusedFlush: Scenario = {
  name: 'refused-flush',
  title: 'a host loses its right to write between a write and its flush, and does not know',
  proves: 'the flush is not acknowledged, or the written block is there after the replay',
  hosts: 2,
  async run(stage) {
    const { host, target } = stage;
    // With power fencing, no monitor watches reservations. So none resets the host before its flush.
    await stage.haveCluster();
    const makeSr = async (kind: Kind): Promise<Sr> => {
      const lun = await target.lun({ target: 'pool', number: luns[kind] });
      const sr = await temporarySr(stage, host(1), lun, kind, kind);
      await attachSr([host(1), host(2)], sr);
      return sr;
    };
    const raw = await makeSr('raw');
    await tryRefusal(stage, { raw }, "at the journal's last block", refuseLogHeader);
    const all = { qcow2: await makeSr('qcow2'), raw, fast: await makeSr('fast') };
    await tryRefusal(stage, all, 'at its flush', refuseFlush);
  },
};

/** Refuses a disk in each SR, resets their host, and reads them on the other one. */
async function tryRefusal(
  stage: Stage,
  srs: Partial<Record<Kind, Sr>>,
  when: string,
  refuse: Refusal,
): Promise<void> {
  const { host, step } = stage;
  const [heir, fenced] = [host(1), host(2)];
  const trials: Trial[] = [];
  for (const [kind, sr] of Object.entries(srs)) trials.push(await prepare(stage, kind as Kind, sr));
  const acknowledged = new Set<Kind>();
  for (const trial of trials) {
    await step(`a ${trial.kind} disk is refused ${when}`, async () => {
      await fenced.sh(`${write(1)} && sync "$1"`, [trial.device]);
      const answer = await refuse(stage, trial);
      if (answer === 'succeeds') acknowledged.add(trial.kind);
      return `the flush ${answer}`;
    });
  }
  await step(`${fenced.name} is reset`, async () => {
    const fences = stage.fenceEvents().length;
    await fenced.machine.powerCut();
    for (const { paths } of trials) await persist(heir, paths.slice(0, 1), '--clear --param-rk=1');
    await eventually('its fence', { within: 240 }, async () => assert(stage.fenceEvents().length > fences));
    await fenced.machine.start(240_000);
    for (const sr of Object.values(srs)) await attachAfterBoot(fenced, sr);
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
}

async function prepare({ host, target }: Stage, kind: Kind, sr: Sr): Promise<Trial> {
  const id = scsiId(await target.lun({ target: 'pool', number: luns[kind] }));
  // The array would refuse a flush of its cache. Without a cache, only gfs2 can report the refusal.
  await host(2).sh(
    'for path; do echo "temporary write through" | tee /sys/block/$path/device/scsi_disk/*/cache_type; done',
    await host(2).paths(id),
  );
  const volume = await createVolume(host(2), sr, kind, 16);
  const { device } = await activate(host(2), volume);
  const paths = await host(1).paths(id);
  await persist(host(1), paths, '--register --param-sark=1');
  return { kind, volume, device, paths };
}

const refuseFlush: Refusal = async ({ host }, { device, paths }) => {
  await host(2).sh(write(9), [device]);
  await reserve(host(1), paths);
  return await answerOf(host(2), 'sync "$1"', device);
};

const refuseLogHeader: Refusal = async ({ host, target }, { device, paths }) => {
  // The next entry of the journal must be that of the block.
  await host(2).sh('sync');
  let answer: Promise<string>;
  {
    // The first host writes to its journal, too, and needs its connection for the reservation.
    await using held = await target.holdWrites(host(2).name, logHeader);
    answer = answerOf(host(2), `${write(9)} && sync "$1"`, device);
    await held.untilFirst();
    await reserve(host(1), paths);
  }
  return await answer;
};

async function reserve(host: Host, paths: readonly string[]): Promise<void> {
  await persist(host, paths.slice(0, 1), '--reserve --param-rk=1 --prout-type=5');
}

/** An idle path keeps the unit attention of an earlier `--clear`, and its next command fails. sg_turs receives it. */
async function persist(host: Host, paths: readonly string[], action: string): Promise<void> {
  const script = `sg_turs --number=3 "/dev/$path" >/dev/null 2>&1 || true; sg_persist --out ${action} "/dev/$path"`;
  await host.sh(`for path; do ${script} || exit; done`, paths);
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
