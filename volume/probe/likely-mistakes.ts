/** Finds values of a device-config that look mistyped. They are valid, so they are named only after the array has refused them. */

import { findTargetNameMistake } from '../../src/iscsi/target-name.ts';
import { findScsiIdMistake } from '../../src/scsi-id.ts';
import { describeCharacter } from '../../src/typed-text.ts';
import type { IscsiConfig } from '../config/device-config.ts';

/** Text from a web page or a word processor may have these. */
const invisible = /[\p{Cc}\u00a0\u00ad\u200b\u2060\ufeff]/u;

/** Describes the likely mistakes in brackets, to be added to a sentence. Empty if there are none. */
export function likelyMistakes({ iqns, scsiId, chap, mutualChap }: IscsiConfig): string {
  const credentials = {
    chapuser: chap?.user,
    chappassword: chap?.secret,
    incoming_chapuser: mutualChap?.user,
    incoming_chappassword: mutualChap?.secret,
  };
  const found = [
    ...iqns.map((name, index) => [`name ${index + 1} of iqns`, findTargetNameMistake(name)]),
    ['ScsiId', scsiId === undefined ? undefined : findScsiIdMistake(scsiId)],
    ...Object.entries(credentials).map(([key, value = '']) => {
      const [character] = invisible.exec(value) ?? [];
      // The position would reveal the length of a secret.
      return [key, character === undefined ? undefined : `has ${describeCharacter(character)}`];
    }),
  ].flatMap(([what, mistake]) => (mistake === undefined ? [] : [`${what} ${mistake}`]));
  return found.length === 0 ? '' : ` (${found.slice(0, 3).join('; ')})`;
}
