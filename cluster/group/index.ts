/** A process group of corosync: its members, and messages that all members receive in the same order. */
import { PluginError } from '../../src/smapi/errors.ts';
import { logOf } from '../../src/systemd/logs.ts';
import { binding, endings, type Membership } from './binding.ts';
import { EventQueue } from './event-queue.ts';

/** A process of the group, by its host's number in corosync. */
export interface GroupMember {
  readonly nodeId: number;
  readonly pid: number;
}

/** An event. All members receive the events in the same order. */
export type GroupEvent =
  | {
      readonly kind: 'members';
      /** All current members. */
      readonly members: readonly GroupMember[];
      readonly joined: readonly GroupMember[];
      /** `left` by itself, `ended` (its process died), `lost` (its host is gone from corosync's membership). */
      readonly gone: readonly (GroupMember & { readonly how: 'left' | 'ended' | 'lost' })[];
    }
  /** The hosts that are online, with or without a member of the group. This event comes first, and after each change. */
  | { readonly kind: 'hosts'; readonly hosts: readonly number[] }
  | { readonly kind: 'message'; readonly from: GroupMember; readonly text: string };

/** This process as a member of a group. To dispose of it sends all messages, and leaves the group. */
export interface Group extends AsyncDisposable {
  readonly self: GroupMember;
  /**
   * Sends a message to every member, including this one. Resolves when corosync has accepted it. corosync delivers it unless it
   * stops before that. To be sure, wait for the message among the events.
   *
   * @param text of at most 64 KiB.
   * @throws PluginError `ClusterNotRunning` when corosync is gone.
   */
  send(text: string): Promise<void>;
  /**
   * The events, for one reader. The first one is the change by which this process has joined. They end when this process has left,
   * or with a PluginError `ClusterNotRunning` when corosync stops.
   */
  readonly events: AsyncIterable<GroupEvent>;
}

/** Milliseconds for corosync to let this process join or leave. */
const timeout = 10_000;
/** Far below the size at which corosync splits messages (1 MiB). */
const maxBytes = 65_536;

/**
 * Joins a group. A group exists while it has members.
 *
 * @param name 1 to 128 bytes.
 * @throws PluginError `ClusterNotRunning`, or `DaemonSilent` if corosync does not answer.
 */
export async function joinGroup(name: string): Promise<Group> {
  const events = new EventQueue<GroupEvent>();
  const joined = Promise.withResolvers<number>();
  const ended = Promise.withResolvers<void>();
  const membership = binding().join(name, (event) => {
    if (event.kind === 'joined') joined.resolve(event.nodeId);
    else if (event.kind === 'ended') {
      const error = failure(name, event.error);
      joined.reject(error ?? gone());
      events.end(error);
      ended.resolve();
    } else events.push(event);
  });
  const nodeId = await inTime(joined.promise);
  if (nodeId === undefined) {
    giveUp(membership);
    throw new PluginError(
      'DaemonSilent',
      `Corosync has not let this process into its group ${name} within ${timeout / 1000} s; see ${logOf('corosync')}, and reset this host if it stays so.`,
    );
  }
  return {
    self: { nodeId, pid: process.pid },
    events,
    async send(text) {
      const length = Buffer.byteLength(text);
      if (length > maxBytes)
        throw new RangeError(`A message of ${length} bytes is too long; send ${maxBytes}.`);
      if (!(await binding().send(membership, text))) throw gone();
    },
    async [Symbol.asyncDispose]() {
      binding().leave(membership);
      // If corosync hangs, the other members see at the end of this process that it has left.
      await inTime(ended.promise);
      events.end();
      giveUp(membership);
    },
  };
}

/** Leaves the group as soon as corosync answers, without keeping this process alive. */
function giveUp(membership: Membership): void {
  binding().leave(membership);
  binding().forget(membership);
}

/** Waits for a promise. Undefined after the timeout. */
async function inTime<Value>(promise: Promise<Value>): Promise<Value | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = setTimeout(() => late.resolve(undefined), timeout);
  try {
    return await Promise.race([promise, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}

/** The error of a membership that has ended; undefined after `leave()`. */
function failure(name: string, error: number): PluginError | undefined {
  if (error === endings.left) return undefined;
  if (error === endings.gone || error === endings.noLibrary) return gone();
  return new PluginError(
    'GroupRefused',
    `Corosync does not keep this process in its group ${name} (error ${error}); see ${logOf('corosync')}.`,
  );
}

function gone(): PluginError {
  return new PluginError(
    'ClusterNotRunning',
    'Corosync does not run on this host; run: gfs2-sr cluster start',
  );
}
