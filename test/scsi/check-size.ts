/** Checks a LUN's size as SR.attach does: `check-size.ts SCSI_ID DEVICE BYTES`. Prints the kind of the refusal, or `accepted`, as JSON. */
import { requireWholeLun } from '../../volume/providers/lun/lun-size.ts';

const [scsiId = '', device = '', needed = ''] = process.argv.slice(2);
const use = { provider: 'hba', targets: [], uuid: '', purpose: 'attach', scsiId, lockTable: '' } as const;
const outcome = await requireWholeLun(use, device, BigInt(needed)).then(
  () => 'accepted',
  ({ name }: Error) => name,
);
process.stdout.write(JSON.stringify(outcome));
