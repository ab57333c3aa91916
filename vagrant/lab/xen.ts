/**
 * Starts a machine of the lab with Xen, so that its Linux becomes dom0. Its disk, addresses and name stay the same. This also works with
 * emulated processors, because paravirtualised guests need no virtualisation by the processor.
 */
import { dirname, join } from 'node:path';
import { InfrastructureError, type Machine } from '../lib/index.ts';

/** The memory of the machine, and the part for dom0, in MiB. */
const memory = 1536;
const dom0Memory = 900;

/** Milliseconds until the machine answers ssh. With Xen, a start takes twice as long. */
const startLimit = 300_000;

/** The last two arguments are for emulated processors. Without them, dom0 and guests fail at random after some minutes. */
const xenArguments = [
  ...['console=com1', 'com1=115200,8n1', 'noreboot', `dom0_mem=${dom0Memory}M,max:${dom0Memory}M`],
  ...['xpti=0', 'spec-ctrl=no,eager-fpu'],
].join(' ');

/**
 * Starts a machine that is off with Xen, and the daemons that guests need in dom0.
 *
 * @param processors of the machine. dom0 gets all of them.
 * @returns `undo` removes Xen again. The next start is without it.
 */
export async function startWithXen(machine: Machine, processors = 1): Promise<{ undo(): Promise<void> }> {
  const before = await machine.redefine((xml) => xenDefinition(xml, processors));
  const undo = async (): Promise<void> => {
    await machine.redefine(() => before);
  };
  try {
    await machine.start(startLimit);
    await startDaemons(machine).catch(async (error: unknown) => {
      // The network of a new dom0 can fail for a moment, so try again.
      if (!(error instanceof InfrastructureError)) throw error;
      await machine.waitForSsh();
      await startDaemons(machine);
    });
    return { undo };
  } catch (error) {
    if (await machine.hasPower()) await machine.powerCut();
    await undo();
    throw error;
  }
}

async function startDaemons(machine: Machine): Promise<void> {
  await machine.exec(
    [
      'sh',
      '-c',
      // An overlay adds Xen's userland to /usr until the next start. The modules have a mount of their own, which must be kept.
      'mountpoint -q /usr || { mount --bind /usr/lib/modules /mnt; ' +
        'mount -t overlay -o lowerdir=/opt/lab/tools/usr:/usr overlay /usr; ' +
        'mount --bind /mnt /usr/lib/modules; }; ' +
        'cp -rn /opt/lab/tools/etc/xen /opt/lab/tools/etc/init.d /etc; mkdir -p /var/lib/xen /var/log/xen/console; ' +
        'echo XENCONSOLED_ARGS=--log=guest >/etc/default/xen; ' +
        // Xen's daemons have only an init script.
        'rm -f /etc/systemd/system-generators/systemd-sysv-generator; ' +
        'systemctl daemon-reload; systemctl start xen && modprobe xen-blkback',
    ],
    { timeout: 120_000 },
  );
}

/**
 * Changes a domain's definition, so that QEMU starts Xen, with the kernel and its initramfs as modules. It passes arguments to QEMU
 * directly, because libvirt has no options for this.
 */
export function xenDefinition(xml: string, processors = 1): string {
  const text = (name: string): string => {
    const found = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1];
    if (found === undefined) throw new Error(`The machine's definition has no ${name}.`);
    return found.trim();
  };
  const [kernel, initramfs] = [text('kernel'), text('initrd')];
  const words = text('cmdline').replace(/console=\S+/, 'console=hvc0');
  const args = [
    ...['-kernel', join(dirname(kernel), 'xen.elf'), '-append', xenArguments],
    ...['-initrd', `${kernel} ${words},${initramfs}`],
  ];
  const passed = args.map((arg) => `<qemu:arg value='${arg}'/>`).join('');
  return (
    xml
      .replace(/<kernel>.*<\/cmdline>\s*/s, '')
      .replace(/<memory [^<]*<\/memory>/, `<memory unit='MiB'>${memory}</memory>`)
      .replace(/<currentMemory [^<]*<\/currentMemory>/, `<currentMemory unit='MiB'>${memory}</currentMemory>`)
      .replace(/<vcpu\b[^<]*<\/vcpu>/, `<vcpu>${processors}</vcpu>`)
      // With the features of the `maximum` processor, dom0's kernel crashes at once.
      .replace(
        /<cpu mode='maximum'.*?(\/>|<\/cpu>)/s,
        "<cpu mode='custom' match='exact' check='none'><model fallback='forbid'>Haswell-noTSX</model></cpu>",
      )
      .replace(/<domain ([^>]*)>/, (start, attributes: string) =>
        attributes.includes('xmlns:qemu')
          ? start
          : `<domain ${attributes} xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>`,
      )
      .replace(/<\/domain>\s*$/, `<qemu:commandline>${passed}</qemu:commandline></domain>`)
  );
}
