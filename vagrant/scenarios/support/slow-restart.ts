/** Restarts a host's monitor while systemd does not answer its question, as on a busy host. */
import type { Host } from './host.ts';
import type { Sr } from './sr.ts';

/** It comes before the real systemctl in the PATH of services. */
const fakePath = '/usr/local/bin/systemctl';
const asked = '/run/systemd-was-asked';

const fakeSystemctl = `#!/bin/sh
[ "$1" = is-system-running ] && grep -q gfs2-sr-pool /proc/self/cgroup || exec /usr/bin/systemctl "$@"
: >${asked}
exec sleep 60
`;

/** Prints the heartbeat slots (docs/internals/sr-format.md) twice within the 10 s for which the monitor waits. */
const restart = `
device=$(grep -F " $2 gfs2 " /proc/mounts | cut -d' ' -f1)
trap 'rm -f ${fakePath} ${asked}' EXIT
printf %s "$1" >${fakePath}
chmod +x ${fakePath}
/usr/bin/systemctl restart gfs2-sr-pool &
timeout 60 sh -c 'until [ -e ${asked} ]; do sleep 0.2; done'
rm ${fakePath}
for pause in 3 5; do
  sleep $pause
  dd if="$device" iflag=direct bs=8192 skip=1 count=2 status=none | base64 -w0
  echo
done
wait $!
`;

const slotLength = 512;

/** Answers how many hosts have written a heartbeat to an SR's LUN while the monitor waited for systemd. */
export async function countHeartbeatsInRestart(host: Host, { uuid }: Sr): Promise<number> {
  const output = await host.sh(restart, [fakeSystemctl, host.mountPoint(uuid)]);
  const [before = Buffer.of(), after = Buffer.of()] = output
    .split('\n')
    .map((line) => Buffer.from(line, 'base64'));
  const changed = [...before.keys()].filter((at) => before[at] !== after[at]);
  return new Set(changed.map((at) => Math.floor(at / slotLength))).size;
}
