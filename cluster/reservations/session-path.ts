/** A path of our own initiator: an iSCSI session. */
import { ScsiError, type Session } from 'node-iscsi-initiator';
import type { LunPath } from './lun-path.ts';

export function sessionPath(name: string, session: Session, lun: number): LunPath {
  return {
    name,
    isInUse: false,
    async command(block, transfer = {}) {
      try {
        return { status: 0, data: await session.command(lun, block, transfer) };
      } catch (error) {
        if (error instanceof ScsiError)
          return { status: error.status, sense: error.sense, data: new Uint8Array() };
        throw error;
      }
    },
  };
}
