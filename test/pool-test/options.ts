/** The variables of `make pool-test`. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

export interface Options {
  /** The ssh destination of one host. xapi names the others. */
  readonly pool: string;
  readonly sshConfig: string | undefined;
  /** Separated by commas. */
  readonly portals: string;
  readonly target: string;
  /** SCSI ids. */
  readonly lun: string;
  readonly secondLun: string | undefined;
  /** A command that takes `off` or `on`, and the name of a host. */
  readonly power: string | undefined;
  /** A folder with xcp-ng-tests and its data.py. */
  readonly xcpNgTests: string | undefined;
  readonly migrations: number;
  readonly disks: number;
  readonly guestType: string;
  /** Seconds of the lease under high availability. */
  readonly haTimeout: number;
  /** The groups and steps to run; all if empty. */
  readonly steps: readonly string[];
  readonly keep: boolean;
  readonly yes: boolean;
}

/** The pool or the command line does not allow the test. Nothing has changed. */
export class Refusal extends Error {}

/** @throws Refusal */
export function readOptions(variables: Readonly<Record<string, string | undefined>>): Options {
  const optional = (name: string): string | undefined => variables[name]?.trim() || undefined;
  const needed = (name: string, what: string): string => {
    const value = optional(name);
    if (value === undefined) throw new Refusal(`${name} is missing: ${what}. See test/pool-test/README.md.`);
    return value;
  };
  const count = (name: string, usual: number): number => {
    const value = optional(name) ?? String(usual);
    if (!/^[1-9]\d{0,3}$/.test(value))
      throw new Refusal(`${name} must be a number from 1 to 9999, not "${value}".`);
    return Number(value);
  };
  const isYes = (name: string): boolean => {
    const value = optional(name)?.toLowerCase() ?? 'no';
    if (value !== 'yes' && value !== 'no') throw new Refusal(`${name} must be yes or no, not "${value}".`);
    return value === 'yes';
  };
  const options = {
    pool: needed('POOL', 'the address of one host of the pool'),
    sshConfig: optional('SSH_CONFIG'),
    portals: needed('PORTAL', "the array's address"),
    target: needed('TARGET', "the name of the array's target"),
    lun: needed('LUN', 'the SCSI id of an empty LUN'),
    secondLun: optional('SECOND_LUN'),
    power: optional('POWER'),
    xcpNgTests: optional('XCP_NG_TESTS'),
    migrations: count('MIGRATIONS', 50),
    disks: count('DISKS', 30),
    guestType: optional('GUEST_TYPE') ?? 'pv',
    haTimeout: count('HA_TIMEOUT', 60),
    steps: optional('STEPS')?.split(/[\s,]+/) ?? [],
    keep: isYes('KEEP'),
    yes: isYes('YES'),
  };
  if (options.lun.toLowerCase() === options.secondLun?.toLowerCase())
    throw new Refusal('LUN and SECOND_LUN must differ.');
  if (options.xcpNgTests !== undefined && !existsSync(join(options.xcpNgTests, 'data.py')))
    throw new Refusal(
      `XCP_NG_TESTS must name the folder of xcp-ng-tests. ${options.xcpNgTests} has no data.py.`,
    );
  return options;
}
