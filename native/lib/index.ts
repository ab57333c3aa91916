export { type DiscoveredPortal, type DiscoveredTarget, discoverTargets } from './discovery.ts';
export {
  IscsiError,
  type IscsiErrorContext,
  type IscsiErrorKind,
  type IscsiStep,
  ScsiError,
} from './errors.ts';
export { type Chap, type ConnectionOptions, randomIsid } from './options.ts';
export { formatPortal, ISCSI_PORT, type Portal } from './portal.ts';
export { type Capacity, parseCapacity10, parseCapacity16 } from './scsi/capacity.ts';
export {
  inquiry,
  logSense,
  persistentReserveIn,
  persistentReserveOut,
  read16,
  readCapacity10,
  readCapacity16,
  synchronizeCache16,
  write16,
} from './scsi/cdb.ts';
export type { StandardInquiry } from './scsi/inquiry.ts';
export { decodeLun, encodeLun, type LunEntry } from './scsi/luns.ts';
export { parseProvisioning, parseThresholdSet, type ResourceCount } from './scsi/provisioning.ts';
export {
  parseRegisteredKeys,
  parseReservation,
  type RegisteredKeys,
  type Reservation,
} from './scsi/reservations.ts';
export { describeSense, parseSense, type Sense, statusName } from './scsi/sense.ts';
export type { BlockLimits, Designator } from './scsi/vpd.ts';
export { login, Session, type Transfer } from './session.ts';
