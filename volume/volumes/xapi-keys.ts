/**
 * The keys under which xapi's storage daemon stores data about a disk (xen-api, ocaml/xapi-storage-script/main.ml).
 */

/** The type of the disk, such as `system`. */
export const typeKey = 'vdi-type';
/** The clone on which the VM runs, if the disk resets at boot; see activation/reset-on-boot.ts. */
export const cloneKey = 'clone-on-boot';
/** The content id; see content-id.ts. */
export const contentKey = 'content_id';
/** The disk of a snapshot, and the time of the snapshot. */
export const snapshotDiskKey = 'snapshot_of';
export const snapshotTimeKey = 'snapshot_time';
