/** The times of the monitor, in milliseconds. docs/internals/witness.md says how they depend on each other. */
export interface Times {
  /** Corosync's token timeout in a cluster of two hosts. */
  readonly token: number;
  /** Between two heartbeats. */
  readonly beat: number;
  /** Without a heartbeat and without a majority, until a host suspends its writes. */
  readonly late: number;
  /** Of silence on the network and on the LUN, until a host counts as dead. */
  readonly dead: number;
  /** The longest gap in the network that the cluster waits for. A host that has lost the LUN too resets itself then. */
  readonly gap: number;
  /** Until the watchdog has certainly reset a host that hangs. */
  readonly watchdog: number;
}

export function timesOf(token: number): Times {
  return {
    token,
    beat: Math.min(token / 5, 2_000),
    late: token,
    dead: 2 * token,
    gap: Math.max(120_000, 4 * token),
    watchdog: 35_000,
  };
}
