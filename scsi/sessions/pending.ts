/** Finds logins that are still pending in iscsid. Their call may have died or given up. */
import { listProcesses, readText } from '../../src/proc.ts';
import { waitUntil } from '../../src/wait.ts';

/**
 * Waits until no login to some targets is pending. An iscsiadm process waits for the end of each login, even
 * after the death of its call.
 *
 * @param timeout milliseconds.
 */
export async function waitForLogins(iqns: readonly string[], timeout: number): Promise<void> {
  await waitUntil(() => !isLoggingIn(iqns), { timeout, every: 200 });
}

/** Whether a process of this host is logging in to any of some targets. */
export function isLoggingIn(iqns: readonly string[]): boolean {
  const names = new Set(iqns.map((iqn) => iqn.toLowerCase()));
  return listProcesses()
    .map((pid) => readText(`/proc/${pid}/cmdline`)?.split('\0') ?? [])
    .some(
      ([program = '', ...args]) =>
        /(^|\/)iscsiadm$/.test(program) &&
        args.includes('--login') &&
        args.some((arg) => names.has(arg.toLowerCase())),
    );
}
