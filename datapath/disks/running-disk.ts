/** Operations on a disk that runs read-write on this host. */

/** A new image for a running disk. */
export interface PreparedImage {
  /**
   * Makes the disk write to the new image, which has the disk's file name by now. Requests of the disk's
   * users wait for a moment.
   *
   * @throws PluginError `SwitchFailed`, `DiskUnresponsive`: then the disk keeps its old image after
   * `abandon`.
   */
  switch(): Promise<void>;
  /** Keeps the disk on its old image, which has its file name again. */
  abandon(): Promise<void>;
}

/** Two images that a running disk builds on, by their paths; the child builds on the parent. */
export interface MergePair {
  readonly parent: string;
  readonly child: string;
}

/** How images below a running disk are merged. */
export interface MergeOptions {
  /** Descriptors that lock the images. A command that writes to the images inherits them. */
  readonly inherit: readonly number[];
  /** Stops the merge, and leaves the images consistent. */
  readonly signal: AbortSignal;
  /** Bytes per second at most; undefined for no limit. */
  readonly rate: number | undefined;
  /** Receives the progress, from 0 to 1. */
  readonly onProgress: (progress: number) => void;
  /** Runs before the first write, without the disk's state. */
  readonly prepare: () => Promise<void>;
}

/**
 * Operations on a running disk. Their caller holds the disk's state, so no other call activates or releases
 * the disk. Only the function that {@link DiskMerging.begin} returns works without that state.
 */
export interface RunningDisk {
  /** The image that the disk writes. After a call that died, this can be the raw parent of the volume's empty image. */
  readonly path?: string;
  /**
   * Whether a user relies on a mirror of the disk. A snapshot ends that, because xapi gives up a mirror by a
   * snapshot.
   */
  readonly isMirrored?: boolean;
  /**
   * Completes the work of calls that died. Afterwards the disk writes to the file that has its image's name, and its
   * users see the size of that image. The other operations do not need this call.
   *
   * @throws as `switch` and `grow`.
   */
  recover?(): Promise<void> | void;
  /**
   * Prepares an empty image that builds on the disk's current one. The caller then gives the new image the
   * name of the current one, and calls `switch`. Above a raw image, the new one keeps its name, and the disk gets its scheme.
   *
   * @param freesSpace whether the image is for a merge. A paused disk then takes it, too.
   * @throws PluginError `SwitchFailed`, `DiskUnresponsive`; NumberedError `SRFull` if the disk is paused.
   */
  prepare?(image: string, freesSpace?: boolean): Promise<PreparedImage>;
  /**
   * Grows the image, and the size that the disk's users see. They get no error.
   *
   * @param bytes the new size.
   * @param growFile grows the image's file, if the disk's server does not do that itself.
   * @throws PluginError `VolumeInUse` if the users cannot learn of the new size, `ResizeFailed`, `NbdFailed`,
   * `LoopFailed`, `DiskUnresponsive`; as `growFile`.
   */
  grow?(bytes: bigint, growFile: () => Promise<void> | void): Promise<void>;
  /** Merges images that the disk builds on. The disk's own image is never merged. */
  readonly merging?: DiskMerging;
  /**
   * Lets the kernel serve the raw parent of the disk's image, in place of the disk's process. The process keeps the lock of its image
   * until the next `recover`. Absent if the disk has users that need the process.
   *
   * @param empty writes the disk's image into the parent, and replaces its file by an empty image. The disk's users wait meanwhile.
   * @throws as `empty`; PluginError `LoopFailed`, `CommandFailed`, `FlushFailed`. The disk continues then.
   */
  returnToKernel?(parent: string, empty: (direct: boolean) => Promise<void>): Promise<void>;
}

/** Merges images below a running disk. */
export interface DiskMerging {
  /**
   * Whether an earlier merge has written everything: the disk builds on the parent alone, which has all data
   * of the child.
   */
  isWritten(pair: MergePair): boolean;
  /**
   * Starts to write the data of a child into its parent.
   *
   * @returns `busy` if that is not possible now. Otherwise a function that waits for the end of the merge,
   * and does not need the disk's state. It throws the reason of an aborted signal.
   * @throws PluginError `MergeFailed`, `DiskUnresponsive`.
   */
  begin(pair: MergePair, options: MergeOptions): Promise<(() => Promise<'written' | 'lost'>) | 'busy'>;
  /**
   * Completes a written merge: the disk then builds on the parent, and closes the child.
   *
   * @param replace makes the files and the catalog agree with that, durably.
   * @returns false if the merge was cancelled meanwhile. Nothing has changed then.
   * @throws PluginError `MergeFailed`, `SwitchFailed`, `DiskUnresponsive`; as `replace`.
   */
  end(pair: MergePair, replace: () => Promise<void> | void): Promise<boolean>;
  /**
   * Writes the name of a raw parent into an image's header, durably.
   *
   * @returns false unless the disk has the image open, and already reads that parent in place of the named one.
   * @throws PluginError `MergeFailed`, `DiskUnresponsive`, `ImageToolFailed`.
   */
  nameParent?(pair: MergePair): Promise<boolean>;
  /** Cancels the running merge, if any. The child hides the data that was already written to the parent. */
  giveUp(): Promise<void>;
}
