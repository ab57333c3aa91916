/**
 * Running disks on a host of the lab, so on a real gfs2 on a LUN, in a lab that is up: against another LUN of the target as
 * it is, and where the lab's box has a tapdisk (LAB_BOX_EXTRA), qcow2 against that. All of it is emulated, so that only
 * the ratios say something.
 */
import { strict as assert } from 'node:assert';
import { hostNames, labHosts, openLab } from '../vagrant/lab/lab.ts';
import { tool } from '../vagrant/lab/tool.ts';
import { runScenarios } from '../vagrant/scenarios/run.ts';
import type { Stage } from '../vagrant/scenarios/scenario.ts';
import type { Host } from '../vagrant/scenarios/support/host.ts';
import { activate, attachSr, type ImageFormat, type Sr } from '../vagrant/scenarios/support/sr.ts';
import { createVolume, temporarySr } from '../vagrant/scenarios/support/temporary-sr.ts';
import { compareRates, type RateComparison } from './measure.ts';

/** A LUN of the same target that nobody uses. */
const bareLun = 2;
/** Mebibytes of each disk that are written and read. */
const size = 128;
const rounds = 3;
/** Writes that fill new disks: so many, of so many bytes, so many at once. */
const filling = { bytes: 65_536, depth: 8, count: 400, writes: true } as const;

const loads = {
  'reads of 1 MiB, 8 at once': { bytes: 1_048_576, depth: 8, count: 128, writes: false },
  'writes of 1 MiB, 8 at once': { bytes: 1_048_576, depth: 8, count: 128, writes: true },
  'reads of 4 KiB, 32 at once': { bytes: 4096, depth: 32, count: 4000, writes: false },
  'writes of 4 KiB, 32 at once': { bytes: 4096, depth: 32, count: 4000, writes: true },
} as const;

/** Device paths by what they are, and requests a second of each round. */
type Devices = Readonly<Record<string, string>>;
type Rates = Readonly<Record<string, readonly number[]>>;
type Load = (typeof loads)[keyof typeof loads] | typeof filling;

/**
 * Measures it on the lab's first host.
 *
 * @returns requests a second; `LUN again` is the peer once more, whose ratio would be 1 without noise.
 * @throws InfrastructureError where no lab is up.
 */
export async function benchLabDisks(): Promise<Readonly<Record<string, RateComparison>>> {
  let rates: Readonly<Record<string, RateComparison>> = {};
  const vagrant = openLab({ onProgress: () => {} });
  try {
    await runScenarios(
      [
        {
          name: 'disks',
          title: 'disks beside the bare LUN',
          proves: 'nothing: it measures',
          hosts: 1,
          async run(stage) {
            rates = await measure(stage);
          },
        },
      ],
      {
        vagrant,
        hosts: hostNames(labHosts()),
        signal: new AbortController().signal,
        print: (line) => process.stdout.write(`${line}\n`),
        onOutcome: ({ failure }) => assert.equal(failure, undefined),
      },
    );
  } finally {
    await vagrant.close();
  }
  return rates;
}

async function measure(stage: Stage): Promise<Readonly<Record<string, RateComparison>>> {
  const { host, step, afterwards } = stage;
  const first = host(1);
  await stage.haveCluster();
  const { exitCode } = await first.exec(['sh', '-c', 'command -v tap-ctl'], { expect: 'any' });
  const luns = { raw: 1, qcow2: 300, ...(exitCode === 0 ? { vhd: 20 } : {}) };
  const devices: Record<string, string> = {};
  const srs: Partial<Record<ImageFormat, Sr>> = {};
  for (const [format, number] of Object.entries(luns) as [ImageFormat, number][]) {
    const sr = await temporarySr(stage, first, { target: 'pool', number }, `disks in ${format}`, format);
    await attachSr([first], sr);
    srs[format] = sr;
    const disk = await activate(first, await createVolume(first, sr, format, size));
    afterwards(() => disk.deactivate());
    devices[format] = disk.device;
    if (format === 'raw') {
      devices.LUN = await findBare(first, sr, bareLun);
      devices['LUN again'] = devices.LUN;
    }
  }
  for (const device of new Set(Object.values(devices))) {
    await first.sh('dd if=/dev/urandom of="$1" bs=1M count="$2" oflag=direct conv=fsync status=none', [
      device,
      String(size),
    ]);
  }
  const found: Record<string, RateComparison> = {};
  const empty = 'first writes of 64 KiB, 8 at once';
  await step(empty, async () => {
    found[empty] = compareRates(await fillNewDisks(first, srs, devices.LUN ?? ''), 'LUN');
    return JSON.stringify(found[empty]?.ratios);
  });
  for (const [name, load] of Object.entries(loads)) {
    await step(name, async () => {
      const rates = await runInTurn(first, devices, load);
      found[name] = compareRates(rates, 'LUN');
      if (devices.vhd !== undefined) {
        const { qcow2 = [], vhd = [] } = rates;
        found[`${name}, tapdisk as the peer`] = compareRates({ qcow2, vhd }, 'vhd');
      }
      return JSON.stringify(found[name]?.ratios);
    });
  }
  return found;
}

/** Requests a second of each device, of each round but the first. */
async function runInTurn(host: Host, devices: Devices, load: Load): Promise<Rates> {
  const rates: Record<string, number[]> = {};
  for (let round = 0; round <= rounds; round++) {
    for (const [name, device] of Object.entries(devices)) {
      const rate = await measureRate(host, device, load);
      if (round > 0) rates[name] = [...(rates[name] ?? []), rate];
    }
  }
  return rates;
}

/** The same of disks that were never written, which take their space meanwhile. */
async function fillNewDisks(host: Host, srs: Partial<Record<ImageFormat, Sr>>, lun: string): Promise<Rates> {
  const rates: Record<string, number[]> = {};
  for (let round = 0; round <= rounds; round++) {
    const measured: Record<string, number> = { LUN: await measureRate(host, lun, filling) };
    for (const [format, sr] of Object.entries(srs) as [ImageFormat, Sr][]) {
      const disk = await activate(host, await createVolume(host, sr, format, size));
      measured[format] = await measureRate(host, disk.device, filling);
      await disk.deactivate();
    }
    if (round === 0) continue;
    for (const [name, rate] of Object.entries(measured)) rates[name] = [...(rates[name] ?? []), rate];
  }
  return rates;
}

async function measureRate(
  host: Host,
  device: string,
  { bytes, depth, count, writes }: Load,
): Promise<number> {
  // A step that has no part in common with the disk's size leads all over it.
  const step = bytes === 4096 ? 4096 * 7919 : bytes;
  const said = await host.exec([
    tool('qemu-img'),
    'bench',
    ...['-t', 'none', '-n', '-c', String(count), '-d', String(depth)],
    ...['-s', String(bytes), '-S', String(step), ...(writes ? ['-w', '--pattern=7'] : [])],
    // As much of a LUN as disks have.
    ...['--image-opts', `driver=raw,size=${size << 20},file.driver=host_device,file.filename=${device}`],
  ]);
  return count / Number(/completed in ([\d.]+) seconds/.exec(said.stdout)?.[1]);
}

/** Another LUN by the very session that an SR's is reached by, which shows its host no other LUN by itself. */
async function findBare(host: Host, { uuid }: Sr, lun: number): Promise<string> {
  const script = [
    'source=$(basename "$(findmnt -no SOURCE "$1")")',
    'session=$(basename "$(readlink -f "/sys/class/block/$source/device")" | cut -d: -f1)',
    'echo "0 0 $2" >"/sys/class/scsi_host/host$session/scan"',
    'udevadm settle',
    'ls "/sys/class/scsi_device/$session:0:0:$2/device/block"',
  ].join('\n');
  return `/dev/${(await host.sh(script, [host.mountPoint(uuid), String(lun)])).trim()}`;
}
