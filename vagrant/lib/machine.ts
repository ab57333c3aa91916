/** Controls a machine of a lab. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type AttachDiskOptions, type Disk, diskXml } from './disk.ts';
import { type Interface, parseConsoleFile, parseInterfaces, type Virsh } from './domain.ts';
import { InfrastructureError } from './errors.ts';
import { type CutOptions, type Direction, NetworkFaults } from './network.ts';
import type { ExecOptions, ExecResult, SshConnection } from './ssh.ts';

/** The parts of the lab that a machine uses. */
export interface MachineContext {
  readonly name: string;
  /** Vagrant's file with the machine's id in libvirt. */
  readonly idFile: string;
  readonly virsh: Virsh;
  readonly namespace: string | undefined;
  connection(): Promise<SshConnection>;
  onProgress(text: string): void;
}

const earlierOf = (console: string): string => `${console}.earlier`;
const readIfThere = (file: string): Buffer => (existsSync(file) ? readFileSync(file) : Buffer.alloc(0));

/** A machine. It can run commands, and have faults such as a power cut. Get one from {@link Vagrant.machine}. */
export class Machine {
  readonly name: string;
  readonly #context: MachineContext;

  constructor(context: MachineContext) {
    this.name = context.name;
    this.#context = context;
  }

  /**
   * Runs a command as root, without a shell. Use `exec(['sh', '-c', '…'])` if you need one. The timeout is measured on
   * this host, so it also works if a task in the machine cannot be killed.
   *
   * @throws CommandFailure for an unexpected exit code; CommandTimeout; InfrastructureError.
   */
  async exec(command: readonly string[], options: ExecOptions = {}): Promise<ExecResult> {
    return (await this.#context.connection()).exec(command, options);
  }

  /** Copies a file or a folder of this host into the machine. */
  async upload(from: string, to: string, timeout?: number): Promise<void> {
    await (await this.#context.connection()).upload(from, to, timeout);
  }

  /** Waits until the machine answers ssh. The default timeout is 120,000 ms. */
  async waitForSsh(timeout = 120_000): Promise<void> {
    await (await this.#context.connection()).connect(timeout);
  }

  /** Cuts the power. The machine cannot flush data before. */
  async powerCut(): Promise<void> {
    await this.#context.virsh.run(['destroy', this.#id()]);
    this.#context.onProgress('power is cut');
    await (await this.#context.connection()).close();
  }

  /** Whether the machine has power. True for a frozen machine. */
  async hasPower(): Promise<boolean> {
    return (await this.#state()) !== 'shut off';
  }

  /** Turns the power on again, and waits until the machine answers ssh. */
  async start(timeout?: number): Promise<void> {
    await this.#powerOn();
    await this.waitForSsh(timeout);
  }

  /** Like `start`, but leaves a machine that has power as it is. */
  async startIfOff(): Promise<void> {
    if (!(await this.hasPower())) await this.start();
  }

  /**
   * Changes the libvirt definition of a machine that is off. The next start uses it.
   *
   * @returns the old definition.
   */
  async redefine(edit: (xml: string) => string): Promise<string> {
    const before = await this.#context.virsh.run(['dumpxml', '--inactive', '--security-info', this.#id()]);
    await this.#context.virsh.runWithXml(['define'], edit(before));
    return before;
  }

  /** Suspends the machine: its processors, disks, network and clock. */
  async freeze(): Promise<void> {
    await this.#context.virsh.run(['suspend', this.#id()]);
    this.#context.onProgress('frozen');
  }

  /** Resumes a frozen machine. */
  async thaw(): Promise<void> {
    await this.#context.virsh.run(['resume', this.#id()]);
    this.#context.onProgress('thawed');
  }

  /** Disconnects the machine from a network. `network` is libvirt's name. */
  async cut(network: string, options: CutOptions): Promise<void> {
    await (await this.#faults(network)).cut(options);
    this.#context.onProgress(`cut off ${network}, carrier ${options.carrier}`);
  }

  /** Drops all packets of one direction on a network. */
  async drop(network: string, direction: Direction): Promise<void> {
    await (await this.#faults(network)).drop(direction);
    this.#context.onProgress(`packets ${direction} on ${network} are dropped`);
  }

  /** Undoes {@link cut} and {@link drop} on a network. Does nothing if there is no fault. */
  async heal(network: string): Promise<void> {
    await (await this.#faults(network)).heal();
    this.#context.onProgress(`${network} is healed`);
  }

  /** Ends a power cut, a freeze, and the faults of all networks. Does nothing if there is no fault. */
  async endFaults(): Promise<void> {
    const state = await this.#state();
    if (state === 'paused') await this.thaw();
    // Dropped packets outlast a power cut, and ssh may need that network.
    if (state === 'shut off') await this.#powerOn();
    for (const { network } of await this.#cards()) await this.heal(network);
    await this.waitForSsh();
  }

  /** Attaches a disk. It stays attached after a restart of the machine. */
  async attachDisk(options: AttachDiskOptions): Promise<Disk> {
    await this.#context.virsh.runWithXml(['attach-device', '--persistent', this.#id()], diskXml(options));
    return { target: options.target, path: options.path };
  }

  /** Detaches a disk. Its file stays. */
  async detachDisk(disk: Disk): Promise<void> {
    await this.#context.virsh.run(['detach-disk', this.#id(), disk.target, '--persistent']);
  }

  /** Grows a disk and its file to a size in bytes while the machine runs. */
  async growDisk(disk: Disk, bytes: number): Promise<void> {
    await this.#context.virsh.run(['blockresize', this.#id(), disk.target, `${bytes}B`]);
  }

  /** Reads the output of the serial console since the last start. */
  async console(): Promise<string> {
    return readIfThere(await this.#consoleFile()).toString('latin1');
  }

  /** Reads the journal since the last start. */
  async journal(options: ExecOptions = {}): Promise<string> {
    return (await this.exec(['journalctl', '--boot', '--no-pager', '--output=short-precise'], options))
      .stdout;
  }

  /**
   * Writes `NAME-console.log` and `NAME-journal.log` into a folder. The console includes the runs before each {@link start}.
   * If a log cannot be read, its file has the reason.
   * This does not throw, because logs are often needed of machines that do not answer.
   */
  async collectLogs(folder: string): Promise<void> {
    mkdirSync(folder, { recursive: true });
    const orWhy = (error: unknown): string => (error instanceof Error ? error.message : String(error));
    const console = join(folder, `${this.name}-console.log`);
    await this.#consoleFile()
      .then((file) => writeFileSync(console, Buffer.concat([earlierOf(file), file].map(readIfThere))))
      .catch((error: unknown) => writeFileSync(console, `${orWhy(error)}\n`));
    const journal = await this.journal({ timeout: 30_000 }).catch(orWhy);
    writeFileSync(join(folder, `${this.name}-journal.log`), `${journal}\n`);
  }

  async #state(): Promise<string> {
    return (await this.#context.virsh.run(['domstate', this.#id()])).trim();
  }

  async #powerOn(): Promise<void> {
    await this.#keepConsole();
    await this.#context.virsh.run(['start', this.#id()]);
    this.#context.onProgress('power is on');
  }

  /** QEMU empties the console's file at a start, and it may show why the machine has stopped. */
  async #keepConsole(): Promise<void> {
    const file = parseConsoleFile(await this.#context.virsh.run(['dumpxml', this.#id()]));
    if (file !== undefined) appendFileSync(earlierOf(file), readIfThere(file));
  }

  async #consoleFile(): Promise<string> {
    const file = parseConsoleFile(await this.#context.virsh.run(['dumpxml', this.#id()]));
    if (file === undefined) throw new InfrastructureError(`${this.name} has no serial port into a file.`);
    return file;
  }

  async #cards(): Promise<readonly Interface[]> {
    return parseInterfaces(await this.#context.virsh.run(['domiflist', this.#id()]));
  }

  async #faults(network: string): Promise<NetworkFaults> {
    const cards = await this.#cards();
    const card = cards.find((candidate) => candidate.network === network);
    if (card === undefined)
      throw new InfrastructureError(
        `${this.name} is on no network ${network}, but on ${cards.map((one) => one.network).join(', ')}.`,
      );
    return new NetworkFaults(this.#id(), card, this.#context.virsh, this.#context.namespace);
  }

  #id(): string {
    if (!existsSync(this.#context.idFile))
      throw new InfrastructureError(`${this.name} was not created: run up first.`);
    return readFileSync(this.#context.idFile, 'utf8').trim();
  }
}
