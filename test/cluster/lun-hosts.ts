/** Hosts with real sessions to one LUN of a real tgtd, by this project's own initiator. */
import {
  login,
  type Portal,
  persistentReserveOut,
  ScsiError,
  type Session,
  type Transfer,
} from 'node-iscsi-initiator';
import { type Key, type LunPath, register, type ScsiAnswer } from '../../cluster/reservations/index.ts';
import { sessionPath } from '../../cluster/reservations/session-path.ts';

export const sharedTarget = 'iqn.2026-01.test:shared';
const blockSize = 512;
let opened = 0;

/** Has a LUN forget all registrations and reservations, as many an array does when it starts anew. */
export async function forgetHosts(path: SessionPath): Promise<void> {
  const nobody: Key = 'ffffffffffffffff';
  // The service action CLEAR (SPC-4 section 5.13.11.2.6), which only who is registered may send.
  const clear = persistentReserveOut(3, 0, 24);
  await register([path], nobody);
  const { status } = await path.command(clear, {
    dataOut: Buffer.concat([Buffer.from(nobody, 'hex')], 24),
  });
  if (status !== 0) throw new Error(`the array refuses to forget, with status ${status}`);
}

/** A path of a host: a session of its own, which is an I_T nexus of its own. */
export class SessionPath implements LunPath, AsyncDisposable {
  readonly name: string;
  readonly isInUse = true;
  /** Whether it is lost for now, with what is written by it. */
  isLate = false;
  readonly #session: Session;
  readonly #lun: number;

  private constructor(name: string, session: Session, lun: number) {
    this.name = name;
    this.#session = session;
    this.#lun = lun;
  }

  static async open(portal: Portal, host: string, lun = 1): Promise<SessionPath> {
    const session = await login({ portal, target: sharedTarget, initiatorName: `iqn.2026-01.test:${host}` });
    opened += 1;
    return new SessionPath(`path ${opened} of ${host}`, session, lun);
  }

  async command(block: Uint8Array, transfer: Transfer = {}): Promise<ScsiAnswer> {
    if (this.isLate) throw new Error(`${this.name} does not answer`);
    return await sessionPath(this.name, this.#session, this.#lun).command(block, transfer);
  }

  /** Whether the LUN takes a write of this host. */
  async mayWrite(): Promise<boolean> {
    for (;;) {
      try {
        await this.#session.write(this.#lun, 0n, new Uint8Array(blockSize), blockSize);
        return true;
      } catch (error) {
        if (!(error instanceof ScsiError)) throw error;
        if (error.status === 0x18) return false;
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#session.close();
  }
}
