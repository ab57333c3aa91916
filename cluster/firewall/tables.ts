/** The rules of iptables on this host: in the kernel, and in the files from which its services load them. */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hasCommand } from '../../src/commands/find-command.ts';
import type { Family } from './rules.ts';

/** Rules in the format of `iptables-save`. */
export interface Table {
  /** The program that changes them, such as `iptables-legacy`, or their file. */
  readonly name: string;
  readonly text: string;
}

/** Those of iptables-services (XCP-ng) and of netfilter-persistent (Debian). packaging/package/close-ports has the same list. */
const files: Readonly<Record<Family, readonly string[]>> = {
  iptables: ['/etc/sysconfig/iptables', '/etc/iptables/rules.v4'],
  ip6tables: ['/etc/sysconfig/ip6tables', '/etc/iptables/rules.v6'],
};

const timeout = 10_000;
/** The exit code of iptables while another program changes the rules. */
const busy = 4;

/** The kernel's rules, for each variant of iptables. Reading them does not load tables into the kernel. */
export async function readLoaded(family: Family): Promise<readonly Table[]> {
  const names = [family, `${family}-legacy`].filter((name) => hasCommand(`${name}-save`));
  return await Promise.all(names.map(async (name) => ({ name, text: await save(name) })));
}

/** Changes the kernel's rules. `change` forms the input of `iptables-restore` from the current rules. */
export async function changeLoaded(name: string, change: (text: string) => string): Promise<void> {
  const { CommandError, run } = await import('../../src/commands/run.ts');
  // iptables-restore 1.4.21 cannot wait for other programs. A lost race can also show as a failed COMMIT.
  for (const end = performance.now() + timeout; ;) {
    try {
      await run(`${name}-restore`, ['--noflush'], { input: change(await save(name)), timeout });
      return;
    } catch (error) {
      const isRace =
        error instanceof CommandError && (error.exitCode === busy || /line \d+ failed/.test(error.stderr));
      if (!isRace || performance.now() >= end) throw error;
    }
  }
}

/** The rules that the host loads at boot, and at a restart of its firewall. */
export function readSaved(family: Family): readonly Table[] {
  return files[family].flatMap((name) => {
    try {
      // Latin-1 keeps every byte of a comment.
      return [{ name, text: readFileSync(name, 'latin1') }];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  });
}

export function writeSaved({ name, text }: Table): void {
  const file = realpathSync(name);
  writeFileAtomically(file, Buffer.from(text, 'latin1'), statSync(file).mode & 0o777);
}

async function save(name: string): Promise<string> {
  const { run } = await import('../../src/commands/run.ts');
  return (await run(`${name}-save`, [], { timeout })).stdout;
}
