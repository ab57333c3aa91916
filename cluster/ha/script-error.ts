/** The exit codes that xapi knows (xen-api, ocaml/xapi/xha_errno.ml). */
export const exitCodes = {
  invalidParameter: 1,
  systemError: 2,
  noWatchdog: 4,
  unreadableSettings: 6,
  invalidSettings: 7,
  /** xapi attaches the heartbeat SR again, and repeats the script. */
  noHeartbeatSr: 8,
  otherGeneration: 10,
  /** xapi continues without HA, also as a coordinator. */
  disabled: 11,
  joinTimeout: 12,
  notStarted: 14,
} as const;

/** A failure of a script, with its exit code. */
export class ScriptError extends Error {
  override readonly name = 'ScriptError';
  readonly code: number;

  constructor(kind: keyof typeof exitCodes, message: string) {
    super(message);
    this.code = exitCodes[kind];
  }
}
