/**
 * All kinds of errors. Programs rely on the kinds and codes, so never change one. After a change of this table, run `make docs`.
 * The product imports only its types.
 */
import { arrayErrors } from './array.ts';
import { clusterErrors } from './cluster.ts';
import { disksErrors } from './disks.ts';
import { hostErrors } from './host.ts';
import { movesErrors } from './moves.ts';
import { srErrors } from './sr.ts';
import { volumesErrors } from './volumes.ts';

/** By their headings in the docs. */
export const errorTable = {
  'Arrays, LUNs and paths': arrayErrors,
  SRs: srErrors,
  'Volumes and images': volumesErrors,
  'Running disks': disksErrors,
  'Moves and imports': movesErrors,
  'The cluster and fencing': clusterErrors,
  'The host and its calls': hostErrors,
} as const;

type Entries = typeof arrayErrors &
  typeof srErrors &
  typeof volumesErrors &
  typeof disksErrors &
  typeof movesErrors &
  typeof clusterErrors &
  typeof hostErrors;

export type ErrorKind = keyof Entries;

/** The number in the code of a kind. */
export type NumberOf<Kind extends ErrorKind> = Entries[Kind] extends {
  readonly code: `SR_BACKEND_FAILURE_${infer N extends number}`;
}
  ? N
  : never;
