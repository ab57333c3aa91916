import { loadAddon } from '../addon.ts';

/** System calls that Node lacks. */
interface Posix {
  /** flock(2); answers 0 or the errno. */
  flock(fd: number, operation: number): number;
  /**
   * Locks one byte, without waiting (F_OFD_SETLK). The lock belongs to the open file. Answers 0 or the errno.
   *
   * @param type F_RDLCK, F_WRLCK or F_UNLCK.
   */
  lockByte(fd: number, offset: number, type: number): number;
  /** syslog(3), as `gfs2-sr`, facility daemon. */
  syslog(priority: number, text: string): void;
  /** fgetxattr(2) of at most 4096 bytes; answers the text, or the errno. */
  getXattr(fd: number, name: string): string | number;
  /** fsetxattr(2); answers 0 or the errno. */
  setXattr(fd: number, name: string, text: string): number;
  /**
   * Sets the deadline of this process. All its threads share one deadline. If it passes before it is set
   * again or ended, another thread does this:
   *
   * 1. Write `answer` to `fd`.
   * 2. Inform the `launcher`.
   * 3. Write `line` to syslog, unless it is empty.
   * 4. End the process with the exit code. If it `continues`, `endDeadline` does that instead.
   *
   * A positive `launcher` is the parent process. It receives SIGUSR2 for the exit code 0, and SIGUSR1
   * otherwise. A negative one is minus the descriptor of a socket, which receives the exit code. 0 means
   * none.
   */
  setDeadline(
    milliseconds: number,
    fd: number,
    answer: string,
    line: string,
    launcher: number,
    exitCode: 0 | 1,
    continues: boolean,
  ): void;
  /** After its return, no deadline ends this process, not even one that is set later. */
  endDeadline(): void;
  /** Allows deadlines again, for another call. */
  allowDeadline(): void;
  /** _exit(2): ends the process at once, whatever its threads are doing. */
  exit(code: number): never;
  /** renameat2(2) with RENAME_EXCHANGE: swaps two files. Answers 0 or the errno. */
  exchange(path: string, other: string): number;
  /** Whether the kernel regards its clock as synchronised (adjtimex(2)). Changes nothing. */
  isClockSynchronised(): boolean;
  /** Sets a watchdog's timeout if it is outside of a range of seconds. Returns the timeout, or minus the errno. */
  giveWatchdogTime(fd: number, least: number, most: number): number;
  /** Gives a thread the lowest real-time priority (SCHED_RR), or the ordinary scheduler. Answers 0 or the errno. */
  setRealTime(thread: number, isOn: boolean): number;
  /** Replaces the flags of a mount (MS_* of mount(2)). Answers 0 or the errno. */
  remount(path: string, flags: number): number;
  /** Zeroed memory that is aligned to a page, as direct I/O requires. */
  alignedBuffer(length: number): Buffer;
  /**
   * A connected, blocking stream socket, or minus the errno. Here and below, the milliseconds limit each read
   * and write, and 0 means no limit.
   */
  connectUnix(path: string, milliseconds: number): number;
  /** Both ends of a blocking stream, or minus the errno. */
  socketPair(): readonly [number, number] | number;
  /** A blocking socket to the kernel (netlink(7)), or minus the errno. */
  netlinkSocket(protocol: number, milliseconds: number): number;
  /**
   * Sends a datagram of at most 255 bytes to a unix socket. The path of an abstract socket begins with `@`.
   * Answers 0 or the errno.
   */
  sendDatagram(path: string, text: string): number;
  /** Answers 0 or the errno. */
  setSocketTimeout(socket: number, milliseconds: number): number;
  /**
   * Receives the connection of a caller from the keeper; 0 for a message without a connection. Answers minus
   * ETIMEDOUT if none came in time, or minus another errno.
   */
  receiveCaller(socket: number, milliseconds: number): number;
  /** Receives a caller's request and its standard streams. Answers an errno on failure. */
  receiveCall(
    socket: number,
    milliseconds: number,
  ): { readonly request: string; readonly streams: readonly [number, number, number] } | number;
  /**
   * Replaces this process's standard input by one descriptor, and its output and errors by the other. Answers
   * 0 or the errno.
   */
  takeStreams(input: number, others: number): number;
  /**
   * Keeps programs that this process starts from inheriting descriptors above 2, unless it passes them
   * explicitly. Answers 0 or the errno.
   */
  closeOnExec(): number;
}

let loaded: Posix | undefined;

/**
 * The system calls of the addon.
 *
 * @throws PluginError if the addon is missing or does not fit.
 */
export function posix(): Posix {
  loaded ??= loadAddon('posix') as Posix;
  return loaded;
}
