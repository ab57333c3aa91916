/** The state of dlm_controld and of the kernel's dlm. */

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { processAge, readText } from '../src/proc.ts';
import { tryRead } from '../src/try-read.ts';
import { ask } from './ask.ts';

/** A host, as dlm_controld reports it. */
export interface DlmNode {
  readonly nodeId: number;
  readonly member: boolean;
  readonly needsFencing: boolean;
}

/** The state of dlm_controld. */
export interface DlmStatus {
  /** This host's number. */
  readonly nodeId: number;
  readonly quorate: boolean;
  /** Whether all hosts had lost each other. dlm then waits for a decision. */
  readonly isUndecided: boolean;
  /** Hosts that it has not seen since its start. It fences them if they do not join. */
  readonly startupNodes: readonly number[];
  readonly nodes: readonly DlmNode[];
}

/** A lockspace of this host, as dlm_controld reports it. */
export interface Lockspace {
  readonly name: string;
  /** The numbers of the hosts in it. */
  readonly members: readonly number[];
  /** Whether its locks are stopped. */
  readonly stopped: boolean;
  /** The reason why its next change of members waits, in dlm's words: `fencing`, `quorum`, `ringid`, ... */
  readonly waits?: string;
}

const configfs = '/sys/kernel/config/dlm/cluster';

/**
 * Asks the dlm_controld of this host.
 *
 * @returns undefined when it does not run.
 * @throws PluginError `DaemonSilent` when it runs but does not answer, CommandError when it is not installed.
 */
export async function askDlm(): Promise<DlmStatus | undefined> {
  return parseDlmStatus((await ask('dlm', 'dlm_tool', ['status', '-v'])).stdout);
}

/** Parses the output of `dlm_tool status -v`. Without a daemon, that prints another text, and exits with 0. */
export function parseDlmStatus(text: string): DlmStatus | undefined {
  const [daemon = '', ...nodes] = text.split(/^nodeid /m);
  const nodeId = /^our_nodeid (\d+)/m.exec(daemon)?.[1];
  if (nodeId === undefined) return undefined;
  return {
    nodeId: Number(nodeId),
    quorate: field(daemon, 'quorate') === '1',
    isUndecided: field(daemon, 'stateful_merge_wait') === '1',
    startupNodes: [...text.matchAll(/^startup node (\d+)/gm)].flatMap(([, id]) => {
      const number = Number(id);
      return number === 0 ? [] : [number];
    }),
    nodes: nodes.map((node) => ({
      nodeId: Number.parseInt(node, 10),
      member: field(node, 'member') === '1',
      needsFencing: field(node, 'need_fencing') === '1',
    })),
  };
}

/** The current settings of dlm_controld, by their names. Empty if it does not run. */
export async function dlmSettings(): Promise<ReadonlyMap<string, string>> {
  const { stdout } = await ask('dlm', 'dlm_tool', ['dump_config']);
  return new Map([...stdout.matchAll(/^(\w+)=(\S*)/gm)].map(([, key = '', value = '']) => [key, value]));
}

/**
 * The lockspaces of this host.
 *
 * @returns undefined when dlm_controld does not run.
 */
export async function listLockspaces(): Promise<readonly Lockspace[] | undefined> {
  const { stdout, exitCode } = await ask('dlm', 'dlm_tool', ['ls']);
  return exitCode === 0 ? parseLockspaces(stdout) : undefined;
}

/** Parses the output of `dlm_tool ls`. */
export function parseLockspaces(text: string): readonly Lockspace[] {
  return text
    .split(/^name +/m)
    .slice(1)
    .map((section) => {
      const waits = /^new status .*?wait (\S.*)$/m.exec(section)?.[1];
      const members = /^members +(.*)$/m.exec(section)?.[1] ?? '';
      return {
        name: /^\S+/.exec(section)?.[0] ?? '',
        members: members.split(/\s+/).filter(Boolean).map(Number),
        stopped: /^flags .*kern_stop/m.test(section),
        ...(waits === undefined ? {} : { waits: waits.trim() }),
      };
    });
}

/** The cluster of the kernel's dlm. Undefined if dlm_controld has not set one. */
export function kernelClusterName(): string | undefined {
  return tryRead(() => readFileSync(`${configfs}/cluster_name`, 'utf8').trim());
}

/** The lockspaces of the kernel, including orphaned ones without a daemon. */
export function kernelLockspaces(): readonly string[] {
  const folder = '/sys/kernel/dlm';
  return existsSync(folder) ? readdirSync(folder) : [];
}

/**
 * Whether the locks of a lockspace of this host work, because the kernel has completed the last change of members. It clears
 * that state as soon as dlm_controld stops the lockspace, and sets it before the locks work again
 * (fs/dlm/member.c and recoverd.c, DLM_RS_DONE).
 */
export function isGoingOn(lockspace: string): boolean {
  try {
    const status = Number.parseInt(readFileSync(`/sys/kernel/dlm/${lockspace}/recover_status`, 'utf8'), 16);
    return (status & 0x40) !== 0;
  } catch {
    return false;
  }
}

/** The running dlm_controld. */
export interface DlmDaemon {
  readonly pid: number;
  /** Its start in milliseconds since 1970, by the clock of that time. */
  readonly startedAt: number;
  /** Milliseconds since its start. */
  readonly age: number;
}

/** Returns undefined if no dlm_controld runs. */
export function dlmDaemon(): DlmDaemon | undefined {
  const file = '/run/dlm_controld/dlm_controld.pid';
  return tryRead(() => {
    const pid = Number.parseInt(readFileSync(file, 'utf8'), 10);
    if (readFileSync(`/proc/${pid}/comm`, 'utf8').trim() !== 'dlm_controld') return undefined;
    return { pid, startedAt: statSync(file).mtimeMs, age: processAge(pid) };
  });
}

/** Stops dlm_controld with SIGSTOP, or lets it continue. The kernel's locks do not need it while the members stay the same. */
export function holdDlm(isHeld: boolean): void {
  const daemon = dlmDaemon();
  try {
    if (daemon !== undefined) process.kill(daemon.pid, isHeld ? 'SIGSTOP' : 'SIGCONT');
  } catch {
    // It has just ended.
  }
}

export function isDlmHeld(): boolean {
  return /\) T /.test(readText(`/proc/${dlmDaemon()?.pid}/stat`) ?? '');
}

function field(text: string, name: string): string | undefined {
  return new RegExp(`^\\s+${name}=(\\S*)$`, 'm').exec(text)?.[1];
}
