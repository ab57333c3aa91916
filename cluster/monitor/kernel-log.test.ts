import { expect, it } from 'vitest';
import { type KernelEvent, KernelLog } from './kernel-log.ts';

const warning = [
  '[  329.316691] WARNING: CPU: 0 PID: 846 at fs/dlm/lock.c:2912 validate_lock_args+0xe7/0x130 [dlm]',
  '[  329.321664] RIP: 0010:validate_lock_args+0xe7/0x130 [dlm]',
  '[  329.332037] dlm: 98aa7c89fae14725: validate_lock_args -22 a5 0 1c 2 0',
];
const crash = [
  '4,1204,329333795,-;kernel BUG at fs/gfs2/glock.c:894!',
  '4,1205,329334330,-;invalid opcode: 0000 [#1] PREEMPT SMP NOPTI',
  '4,1206,329335180,-;RIP: 0010:do_xmote.cold+0x68/0x6a [gfs2]',
  '4,1207,329342290,-;RIP: 0033:0x7ffff7b22e4a',
];

function eventsOf(lines: readonly string[]): readonly KernelEvent[] {
  const log = new KernelLog();
  return lines.map((line) => log.read(line)).filter((event) => event !== undefined);
}

it('reports a crash in gfs2 or dlm, and neither a warning nor a crash in another module', () => {
  expect(eventsOf(warning)).toEqual([]);
  expect(eventsOf([...warning, ...crash])).toEqual(['crash']);
  const elsewhere = crash.map((line) =>
    line.replace('do_xmote.cold+0x68/0x6a [gfs2]', 'ext4_sync+0x1/0x2 [ext4]'),
  );
  expect(eventsOf([...elsewhere, ...warning])).toEqual([]);
});

it('reports that a host is lost, and that dlm recovers its locks', () => {
  expect(
    eventsOf([
      '6,1100,145861514,-;dlm: closing connection to node 2',
      '6,1101,149944359,-;dlm: b495db1dc9e94418: dlm_recover 5',
      '6,1102,150008121,-;dlm: b495db1dc9e94418: dlm_recover 5 generation 3 done: 28 ms',
      '6,1103,150008713,-;gfs2: fsid=lab:b495db1dc9e94418.0: recover generation 3 jid 1',
    ]),
  ).toHaveLength(3);
});

it("asks for a repair if XCP-ng's gfs2 reports a lock without a mode", () => {
  expect(eventsOf(['3,2210,3277591591,-;gfs2: fsid=lab:e336b40c93924a60.0: lm_lock ret -22'])).toEqual([
    'recovery',
  ]);
});

it('reports that an array runs out of space, but not what was logged before the monitor started', () => {
  const line =
    '4,1300,149944359,-;sd 3:0:0:1: Warning! Received an indication that the LUN reached a thin provisioning soft threshold.';
  expect(new KernelLog(1299).read(line)).toEqual({ lowOnSpace: '3:0:0:1' });
  expect(new KernelLog(1300).read(line)).toBeUndefined();
});

it.each([
  'critical space allocation error, dev sda, sector 340464 op 0x1:(WRITE) flags 0xca00 phys_seg 16 prio class 2',
  // Linux 4.19.
  'print_req_error: critical space allocation error, dev sda, sector 340464 flags 0',
])('reports that an array has refused a write: %s', (text) => {
  const line = `3,1300,67275085,-;${text}`;
  const log = new KernelLog(1299);
  expect(log.read(line)).toEqual({ refusedBy: 'sda' });
  expect(new KernelLog(log.newest).read(line)).toBeUndefined();
  // The kernel says it of devices above the disk, too.
  expect(new KernelLog().read(line.replace('sda', 'dm-0'))).toBeUndefined();
});
