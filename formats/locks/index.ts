/** The locks of an SR's images. docs/internals/sr-format.md explains them. */
export { handOverTime, noteHandOver } from './hand-over.ts';
export {
  hasOrphanedMerge,
  interruptMerges,
  listMerges,
  lockMerge,
  type MergeLock,
  removeStaleMerges,
} from './merges.ts';
export {
  findSrImage,
  hasLockFolders,
  isLockFile,
  lockFolders,
  makeDiskFile,
  makeLockFolders,
  outdatedSr,
  removeDiskFile,
  removeLockFolders,
  type SrImage,
} from './places.ts';
export {
  type BackgroundRead,
  dismissReaders,
  type ImageUse,
  isUsed,
  isWritten,
  listReaders,
  lockToRead,
  lockToWrite,
  readInBackground,
} from './use.ts';
export { findUser } from './user.ts';
