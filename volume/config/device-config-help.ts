/** Help for the keys of a device-config. It is in a file of its own, because Plugin.query does not need their parser. */

/** The help for each key of a device-config. */
export const deviceConfigHelp = {
  provider:
    'Where the SR is: iscsi (default), hba for a LUN that all hosts see already, or path for a directory of this host.',
  /** See parsePortals. */
  ips: 'iSCSI portals, separated by commas: addresses or names. Append :port if it differs from the key port. IPv6 with a port needs brackets.',
  port: 'TCP port of the portals that name none (default 3260).',
  /** See parseTargetNames. */
  iqns: 'Names of the iSCSI targets that have the LUN, separated by commas.',
  /** See parseScsiId. */
  ScsiId: 'SCSI id of the LUN, as udev shows it.',
  /** sm's iSCSI drivers and XenCenter use these names. */
  target: 'The same as ips, for clients of other iSCSI drivers.',
  targetIQN: 'The same as iqns, for clients of other iSCSI drivers.',
  SCSIid: 'The same as ScsiId, for clients of other iSCSI drivers.',
  chapuser: 'CHAP user with which this host logs in; empty for none.',
  chappassword: 'CHAP secret with which this host logs in; targets usually want 12 to 16 characters.',
  incoming_chapuser: 'Mutual CHAP: user with which the target logs in to this host; empty for none.',
  incoming_chappassword: "Mutual CHAP: the target's secret, which must differ from chappassword.",
  path: 'With provider=path: the absolute path of an existing directory on a local filesystem.',
  /** SR.create stores it in the SR. */
  'image-format':
    'Format of the images of new volumes: qcow2 (default), raw, or vhd for hosts with tapdisk; given to SR.create.',
  'disk-type':
    'thin (default), or fast: new disks are raw and take their full size at once; given to SR.create.',
  'preferred-image-formats':
    'The same as image-format, from Xen Orchestra: formats in the order of preference, separated by commas.',
  /** SR.create and SR.probe add it. */
  sr_uuid: 'UUID of the SR to attach. SR.create and SR.probe return it.',
  /** Allows one SR.create to overwrite data. */
  force: 'For SR.create: true to make an SR where other data already exists.',
} as const;
