/** The clustered gfs2 filesystems of this host. */
import { listFolder, readText } from '../src/proc.ts';
import { kernelLockspaces } from './dlm.ts';

/** A mounted gfs2 that other hosts can mount at the same time. */
export interface ClusterFilesystem {
  /** `CLUSTER:NAME`; the part after the colon is its lockspace's name. */
  readonly lockTable: string;
  /** The number of the device that it is mounted from, such as `253:3`. */
  readonly device: string;
  /** Its mount points in this process's mount namespace. */
  readonly mountPoints: readonly string[];
}

const folder = '/sys/fs/gfs2';

/** Every gfs2 with dlm locks that is mounted on this host, in any mount namespace. Touches no filesystem. */
export function clusterFilesystems(): readonly ClusterFilesystem[] {
  const mountinfo = readText('/proc/self/mountinfo') ?? '';
  return listFolder(folder)
    .map((lockTable) => {
      const device = readText(`${folder}/${lockTable}/id`) ?? '';
      return { lockTable, device, mountPoints: parseMountPoints(mountinfo, device) };
    })
    .filter(
      (each) =>
        hasLockModule(each) && readText(`${folder}/${each.lockTable}/lock_module/proto_name`) === 'lock_dlm',
    );
}

/** A mount shows its files in sysfs before it has a lock module. The kernel crashes if `proto_name` is read then (fs/gfs2/sys.c). */
function hasLockModule({ lockTable, mountPoints }: ClusterFilesystem): boolean {
  return (
    mountPoints.length > 0 ||
    kernelLockspaces().includes(lockTable.split(':')[1] ?? '') ||
    readText(`${folder}/${lockTable}/withdraw`) === '1'
  );
}

/**
 * Reads the mount points of a device from mountinfo; see proc_pid_mountinfo(5).
 *
 * @param device `MAJOR:MINOR`
 */
export function parseMountPoints(mountinfo: string, device: string): readonly string[] {
  return mountinfo.split('\n').flatMap((line) => {
    const [, , number, , point = ''] = line.split(' ');
    if (number !== device) return [];
    // Spaces and similar characters appear in octal.
    return [
      point.replace(/\\(\d{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8))),
    ];
  });
}
