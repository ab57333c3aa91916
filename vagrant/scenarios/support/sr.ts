/** SRs of the lab's target, made and used through the plugins' calls. */
import {
  type ChapSecrets,
  type IscsiTarget,
  type LunName,
  portals,
  scsiId,
  type TargetName,
  targets,
} from '../../lab/target.ts';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';
import type { ProbeRow, Volume } from './smapi.ts';

type Configuration = Readonly<Record<string, string>>;

/** An SR that was made. */
export interface Sr {
  readonly uuid: string;
  /** For SR.attach, as SR.create answered it. */
  readonly configuration: Configuration;
}

/** The device-config of a target, with all its portals unless told; for SR.probe. */
export function targetConfig(target: TargetName, addresses?: readonly string[]): Configuration {
  const ips = addresses ?? portals[target].map(({ address }) => address);
  return { provider: 'iscsi', ips: ips.join(','), iqns: targets[target] };
}

/** The keys of a device-config for the target with CHAP. */
export function chapConfig({ user, password, mutualUser, mutualPassword }: ChapSecrets): Configuration {
  return {
    chapuser: user,
    chappassword: password,
    incoming_chapuser: mutualUser,
    incoming_chappassword: mutualPassword,
  };
}

/** Who brings a LUN to the hosts: the plugin, or somebody before. */
export type Provider = 'iscsi' | 'hba';

/** The device-config of a LUN of the target without CHAP. */
export async function lunConfig(
  target: IscsiTarget,
  lun: LunName,
  provider: Provider = 'iscsi',
): Promise<Configuration> {
  const place = provider === 'hba' ? { provider } : targetConfig(lun.target);
  return { ...place, ScsiId: scsiId(await target.lun(lun)) };
}

/** What SR.probe answers on a host. */
export async function probeRows(host: Host, configuration: Configuration): Promise<readonly ProbeRow[]> {
  return await host.call('SR.probe', { configuration });
}

/** Formats of the images of an SR. */
export type ImageFormat = 'raw' | 'qcow2' | 'vhd';

/** Has an SR made by one host, on an emptied LUN. */
export async function createSr(
  host: Host,
  target: IscsiTarget,
  lun: LunName,
  name: string,
  format: ImageFormat | 'fast' = 'raw',
  provider?: Provider,
): Promise<Sr> {
  await target.erase(lun);
  const uuid = crypto.randomUUID();
  const configuration = await host.call('SR.create', {
    uuid,
    configuration: {
      ...(await lunConfig(target, lun, provider)),
      [format === 'fast' ? 'disk-type' : 'image-format']: format,
    },
    name,
    description: `made by ${host.name}`,
  });
  return { uuid, configuration };
}

/** Attaches an SR on hosts, all at once. */
export async function attachSr(hosts: readonly Host[], { configuration }: Sr): Promise<void> {
  await Promise.all(hosts.map((host) => host.call('SR.attach', { configuration })));
}

/** Attaches an SR on a host that has just booted. Its cluster starts by itself, so this only repeats the call, as xapi does. */
export async function attachAfterBoot(host: Host, sr: Sr): Promise<void> {
  await eventually(`the SR on ${host.name}`, { within: 240 }, () => attachSr([host], sr));
}

/** Detaches an SR from hosts, one after the other; harmless where it is not attached. */
export async function detachSr(hosts: readonly Host[], { uuid }: Sr): Promise<void> {
  for (const host of hosts) await host.call('SR.detach', { sr: uuid });
}

/** A disk that runs on a host. */
export interface ActiveDisk {
  /** A block device of that host. */
  readonly device: string;
  /** The URI of its NBD server, if it has one. */
  readonly server?: string | undefined;
  /** What a guest's disk is made of, as Datapath.attach said. */
  readonly xenDisk?: Configuration | undefined;
  deactivate(): Promise<void>;
}

/** Runs a volume's disk on a host, as xapi does for a machine of its own. */
export async function activate(host: Host, volume: Volume, domain = 'u0_lab'): Promise<ActiveDisk> {
  const [uri] = volume.uri;
  if (uri === undefined) throw new Error(`The volume ${volume.key} has no uri.`);
  const scheme = uri.slice(0, uri.indexOf(':'));
  const disk = { uri, domain };
  await host.call('Datapath.open', { uri, persistent: true }, { scheme });
  const { implementations } = await host.call('Datapath.attach', disk, { scheme });
  await host.call('Datapath.activate', disk, { scheme });
  const device = implementations.find(([tag]) => tag === 'BlockDevice')?.[1].path;
  if (device === undefined)
    throw new Error(`${scheme} gave no block device: ${JSON.stringify(implementations)}`);
  return {
    device,
    server: implementations.find(([tag]) => tag === 'Nbd')?.[1].uri,
    xenDisk: implementations.find(([tag]) => tag === 'XenDisk')?.[1],
    async deactivate() {
      await host.call('Datapath.deactivate', disk, { scheme });
      await host.call('Datapath.detach', disk, { scheme });
      await host.call('Datapath.close', { uri }, { scheme });
    },
  };
}

/** Lets a host read a snapshot, as xapi does for a backup. */
export async function activateReadOnly(host: Host, { uri: [uri = ''] }: Volume): Promise<ActiveDisk> {
  const scheme = uri.slice(0, uri.indexOf(':'));
  const disk = { uri, domain: 'u0_lab' };
  const { implementations } = await host.call('Datapath.attach', disk, { scheme });
  await host.call('Datapath.activate_readonly', disk, { scheme });
  const device = implementations.find(([tag]) => tag === 'BlockDevice')?.[1].path;
  if (device === undefined) throw new Error(`${scheme} gave no block device.`);
  return {
    device,
    async deactivate() {
      await host.call('Datapath.deactivate', disk, { scheme });
      await host.call('Datapath.detach', disk, { scheme });
    },
  };
}

/** The environment of garbage collection. An emulated host takes longer to start qemu-img than a guest may wait on a real one. */
export const slowReturn = ['GFS2_SR_RETURN_MS=60000'];
