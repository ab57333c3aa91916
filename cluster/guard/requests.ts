/** Requests of other processes on this host to the monitor, over its socket: a line of JSON each way. */
import { connect, type Server } from 'node:net';
import { text } from 'node:stream/consumers';
import { sleepAwake } from '../../src/awake.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { serveSocket } from '../../src/request-socket.ts';
import { PluginError, receivedError } from '../../src/smapi/errors.ts';
import { logOf } from '../../src/systemd/logs.ts';
import type { HaSummary } from '../ha/index.ts';

/** The state of this host's registration on a LUN. */
export interface GuardedLun {
  readonly scsiId: string;
  /**
   * `well`. `open`: registered, but every host can write. `held`: registered, but writes are suspended, because other hosts may be
   * fencing this one. `silent`: the LUN does not answer. `unknown`: the key is missing or not accepted, and this host may have been fenced.
   * `replaced`: a path has led to another LUN, so writes are suspended. `fenced`: the host is being reset. `unguarded`: the monitor does not answer.
   */
  readonly state: 'well' | 'open' | 'held' | 'silent' | 'replaced' | 'unknown' | 'fenced' | 'unguarded';
  /** The reason for any state but `well`. */
  readonly why?: string;
  /** Set if the array does not keep registrations through a power loss (APTPL). A fence then takes longer. */
  readonly forgets?: true;
}

/** A request. */
export type Request =
  | { readonly call: 'guard'; readonly scsiId: string }
  /** Registers new paths to a LUN now. Does nothing for a LUN that is not guarded. */
  | { readonly call: 'check'; readonly scsiId: string }
  | { readonly call: 'release'; readonly scsiId: string }
  /** Removes stale registrations of other hosts from a LUN that they do not use any more. */
  | { readonly call: 'clear'; readonly scsiId: string }
  | { readonly call: 'fence'; readonly host: number }
  | { readonly call: 'list' }
  /** Resumes writes that an array has refused for want of space. `device` is what is mounted, such as `253:3`. */
  | { readonly call: 'resume'; readonly device: string }
  /** Whether the others may have continued without this host a short time ago; for kill-only-when-sure.cc. */
  | { readonly call: 'doubt' }
  /** Makes all hosts read again how corosync counts votes. */
  | { readonly call: 'recount' }
  /** The state of high availability; null while it is off. */
  | { readonly call: 'ha' }
  /** Tells high availability that the hosts that were lost without a lease are off. */
  | { readonly call: 'confirm-off' }
  /** What the cluster waits for, in sentences. */
  | { readonly call: 'waits' }
  /** Starts a worker for a process group on each host. */
  | { readonly call: 'validate'; readonly group: string }
  /** Makes an invitation for another host. */
  | { readonly call: 'invite' }
  /** Removes this host from the cluster after its cluster has stopped. */
  | { readonly call: 'leave' }
  /** Removes a host that is off. */
  | { readonly call: 'remove'; readonly host: string };

/** The answer to a request. By default, all guarded LUNs. */
export type AnswerTo<Call extends Request['call']> = Call extends 'invite'
  ? string
  : Call extends 'doubt'
    ? boolean
    : Call extends 'ha'
      ? HaSummary | null
      : Call extends 'waits'
        ? readonly string[]
        : readonly GuardedLun[];

type Answer =
  | { readonly value: AnswerTo<Request['call']> }
  | { readonly error: { readonly name: string; readonly message: string } };

const socketPath = (): string => `${hostPaths.run}/monitor.socket`;

/** Answers requests for as long as the server is open. */
export function serveRequests(
  answer: (request: Request) => Promise<AnswerTo<Request['call']>>,
): Promise<Server> {
  return serveSocket(socketPath(), async (request) => {
    let said: Answer;
    try {
      said = { value: await answer(JSON.parse(await request) as Request) };
    } catch (error) {
      const { name, message } = error as Error;
      said = { error: { name, message } };
    }
    return `${JSON.stringify(said)}\n`;
  });
}

/**
 * Asks the monitor of this host, and waits until it has done it.
 *
 * @param timeout milliseconds in which this process could run. A busy host must not make the monitor seem silent.
 * @throws PluginError `MonitorNotRunning`, `DaemonSilent`, or what the monitor says.
 */
export async function askMonitor<Call extends Request['call']>(
  request: Extract<Request, { readonly call: Call }>,
  timeout: number,
): Promise<AnswerTo<Call>> {
  const socket = connect({ path: socketPath(), allowHalfOpen: true });
  let late: PluginError | undefined;
  const giveUp = (): void => {
    late = new PluginError(
      'DaemonSilent',
      `gfs2-sr-pool.service has not answered within ${timeout / 1000} s; see ${logOf('gfs2-sr-pool')}.`,
    );
    socket.destroy();
  };
  const ended = new AbortController();
  sleepAwake(timeout, ended.signal).then(giveUp, () => {});
  try {
    socket.end(JSON.stringify(request));
    const answer = JSON.parse(await text(socket)) as Answer;
    if ('value' in answer) return answer.value as AnswerTo<Call>;
    throw receivedError(answer.error);
  } catch (error) {
    if (error instanceof PluginError) throw error;
    // How a stream ends that was destroyed.
    if (late !== undefined) throw late;
    throw new PluginError(
      'MonitorNotRunning',
      'gfs2-sr-pool.service, which guards the LUNs of shared SRs, does not run on this host; run: gfs2-sr cluster start',
      { cause: error },
    );
  } finally {
    ended.abort();
    socket.destroy();
  }
}
