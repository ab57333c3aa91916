/** The steps in their order, and the choice by STEPS. */
import { type Options, Refusal } from './options.ts';
import type { Step } from './step.ts';
import { besideSm } from './steps/beside-sm.ts';
import { faults } from './steps/faults.ts';
import { formats } from './steps/formats.ts';
import { create, upgrade } from './steps/install.ts';
import { hostReboots, lifeCycle, migrations } from './steps/life-cycle.ts';
import { quicktest } from './steps/quicktest.ts';
import { snapshots } from './steps/snapshots.ts';
import { stuckDisks } from './steps/stuck-disks.ts';
import { xcpNgTests } from './steps/xcp-ng-tests.ts';

const groups: Readonly<Record<string, readonly Step[]>> = {
  create,
  'life-cycle': lifeCycle,
  'stuck-disks': stuckDisks,
  migrations: [migrations],
  snapshots,
  lvm: besideSm,
  maintenance: [upgrade, hostReboots],
  quicktest,
  'xcp-ng-tests': xcpNgTests,
  faults,
  formats,
};

/** @throws Refusal for an unknown word. */
export function chooseSteps(words: readonly string[]): readonly Step[] {
  const known = Object.entries(groups).flatMap(([group, steps]) => [group, ...steps.map(({ name }) => name)]);
  const unknown = words.find((word) => word !== 'none' && !known.includes(word));
  if (unknown !== undefined)
    throw new Refusal(`STEPS has "${unknown}". Choose from: none ${known.join(' ')}`);
  return Object.entries(groups).flatMap(([group, steps]) =>
    steps.filter(({ name }) => words.length === 0 || words.includes(group) || words.includes(name)),
  );
}

/** The sentences that the tester must agree to. */
export function describeHarm(
  { lun, secondLun, power }: Options,
  hosts: readonly string[],
): readonly string[] {
  return [
    `This test changes the pool of ${hosts.join(', ')}:`,
    `- It formats ${secondLun === undefined ? `the LUN ${lun}` : `the LUNs ${lun} and ${secondLun}`}. It refuses a LUN that carries data.`,
    '- It installs gfs2-iscsi-sr, makes VMs and SRs, restarts toolstacks, and reboots each host.',
    '- It shuts a guest down while its storage hangs. That can crash the kernel of XCP-ng.',
    ...(power === undefined ? [] : ["- It cuts the hosts' power and networks, and crashes their kernels."]),
    '- It destroys all VMs and SRs whose names begin with "gfs2-sr pool-test".',
  ];
}
