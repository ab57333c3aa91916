import { formatDriver, imageFormats } from '../../formats/index.ts';
import packageJson from '../../package.json' with { type: 'json' };
import { log } from '../../src/posix/log.ts';
import type { Handler } from '../../src/smapi/interface.ts';
import { deviceConfigHelp } from '../config/device-config-help.ts';
import { describeMistake, readSettings } from '../config/settings.ts';
import { canResizeOnline } from '../xapi/resize-online.ts';

/**
 * The features of our SRs for xapi (smint.ml of xen-api). xapi-storage-script derives most features from the entry
 * files of calls. The others are: read-only activation, attaching at boot without xapi for the statefile of HA,
 * sparse images, and disks above 2 TiB. xapi shows a new feature only after all hosts of the pool have declared it.
 *
 * VDI_REVERT is missing on purpose, so xapi clones the snapshots when it reverts a VM. With this feature, the revert
 * would fail if a disk of the VM was deleted, and a detached disk would stay detached (revert_vbds in
 * xapi_vm_snapshot.ml).
 */
const features = [
  'SR_ATTACH',
  'SR_CREATE',
  'SR_DELETE',
  'SR_DETACH',
  'SR_PROBE',
  'SR_SCAN',
  'SR_UPDATE',
  'VDI_CREATE',
  'VDI_CLONE',
  'VDI_SNAPSHOT',
  'VDI_RESIZE',
  'VDI_DELETE',
  'VDI_UPDATE',
  'VDI_COMPOSE',
  'VDI_CONFIG_CBT',
  'VDI_MIRROR',
  'VDI_ACTIVATE_READONLY',
  'VDI_ATTACH_OFFLINE',
  'THIN_PROVISIONING',
  'LARGE_VDI',
];

/** `Plugin.query`: describes this plugin and the features of this installation. */
export const query: Handler<'Plugin.query'> = async () => ({
  plugin: 'gfs2',
  name: 'gfs2 on iSCSI',
  description: 'Shared, thin-provisioned SR on a LUN of an iSCSI array, with gfs2 and corosync',
  vendor: 'The gfs2-iscsi-sr project',
  copyright: packageJson.license,
  version: packageJson.version,
  required_api_version: '5.0',
  features: (await canResizeOnline()) ? [...features, 'VDI_RESIZE_ONLINE'] : features,
  configuration: deviceConfigHelp,
  required_cluster_stack: requiredClusterStack(),
  supported_image_formats: imageFormats.filter(
    (format) => formatDriver(format).findMissingTool() === undefined,
  ),
});

function requiredClusterStack(): readonly string[] {
  const settings = readSettings();
  for (const mistake of settings.mistakes) log('warning', describeMistake(mistake));
  return settings.requiredClusterStack;
}
