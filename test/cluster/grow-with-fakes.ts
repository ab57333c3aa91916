/**
 * Grows a suspendable device with a fake sysfs, dmsetup and monitor: `grow-with-fakes.ts FOLDER REFUSALS`. The monitor keeps the device
 * suspended for so many requests; with `none`, it does not run. Prints the outcome as JSON. It needs an empty /sys.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const [folder = '', refusals = ''] = process.argv.slice(2);
const device = '/sys/block/dm-1';
const dmsetup = `#!/bin/sh
cd ${device}
case $1 in
  load) echo "$4" | cut -d' ' -f2 >loaded ;;
  suspend) echo 1 >dm/suspended ;;
  resume) echo 0 >dm/suspended; mv loaded size; touch resumed-by-caller ;;
esac
`;
writeFileSync(join(folder, 'dmsetup'), dmsetup, { mode: 0o755 });
process.env.PATH = `${folder}:${process.env.PATH}`;
process.env.GFS2_SR_RUN_DIR = folder;
const { serveRequests } = await import('../../cluster/guard/requests.ts');
const { growSuspendable, nameOf } = await import('../../cluster/guard/suspendable-device.ts');

for (const each of [`${device}/dm`, `${device}/slaves/sda`, '/sys/block/sda', '/sys/class'])
  mkdirSync(each, { recursive: true });
symlinkSync('/sys/block', '/sys/class/block');
writeFileSync('/sys/block/sda/size', '2000');
writeFileSync(`${device}/size`, '1000');
writeFileSync(`${device}/dm/name`, nameOf('36001'));
writeFileSync(`${device}/dm/suspended`, '0');

const read = (name: string): string => readFileSync(`${device}/${name}`, 'utf8').trim();
let left = Number(refusals);
const answer = async (): Promise<[]> => {
  if (read('dm/suspended') === '1' && left-- <= 0) {
    renameSync(`${device}/loaded`, `${device}/size`);
    writeFileSync(`${device}/dm/suspended`, '0');
  }
  return [];
};
const monitor = refusals === 'none' ? undefined : await serveRequests(answer);
const error = await growSuspendable('36001').catch(({ name }: Error) => name);
monitor?.close();
const resumedByCaller = existsSync(`${device}/resumed-by-caller`);
process.stdout.write(
  JSON.stringify({ error, sectors: read('size'), suspended: read('dm/suspended'), resumedByCaller }),
);
