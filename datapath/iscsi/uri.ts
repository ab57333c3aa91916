import { highestLun, parseLun } from '../../src/iscsi/lun-number.ts';
import { formatPortal, type Portal, parsePortal } from '../../src/iscsi/portal.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { parseServerUri } from '../disks/server-uri.ts';

/** A LUN, as a URI names it. */
export interface LunAddress {
  readonly portal: Portal;
  readonly target: string;
  readonly lun: number;
  readonly sharable: boolean;
  /** The file with the CHAP name and secret. Absent if the target requires no CHAP. */
  readonly credentials?: string;
}

const example = 'iscsi://192.0.2.10:3260/iqn.2026-11.org.example:array/1';

/**
 * Reads `iscsi://<portal>[:port]/<target>/<LUN>[?credentials=<path>][&sharable=true]`.
 *
 * @throws PluginError `BadUri`, `InvalidPortal`.
 */
export function parseIscsiUri(uri: string): LunAddress {
  const { server, names, ...query } = parseServerUri(uri, example);
  const [target = '', number = '', ...more] = names;
  const lun = parseLun(number);
  if (lun === undefined || more.length > 0) {
    throw new PluginError(
      'BadUri',
      `The URI ${uri} does not end in a target and the number of a LUN, ${highestLun} at most; it must be like ${example}.`,
    );
  }
  return {
    portal: parsePortal(server, undefined, `The portal of the URI ${uri}`),
    target: target.trim(),
    lun,
    ...query,
  };
}

/** A LUN's name for messages. All spellings of one address give the same name. */
export function formatLun({ portal, target, lun }: LunAddress): string {
  return `iscsi://${formatPortal(portal)}/${target}/${lun}`;
}
