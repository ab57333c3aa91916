/** Stands in for the xapi of a pool, as far as its cluster needs it; it answers as xen-api v26.1.3 does on a coordinator. */
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';

/** A host of the pool; its ref is its name. */
export interface FakeHost {
  readonly name: string;
  readonly uuid: string;
  /** By the names of networks; `management` is xapi's own. */
  readonly addresses: Readonly<Record<string, string>>;
  /** What the program on it answers; a sentence of its own where it throws. */
  readonly plugin: (call: string, args: object) => Promise<string>;
}

/** A disk of xapi; its ref is its uuid, and that of its SR the SR's name. */
export interface FakeVdi {
  readonly name_label: string;
  readonly name_description: string;
  readonly type: string;
  readonly is_a_snapshot: boolean;
  readonly snapshot_of: string;
  readonly snapshot_time: string;
  readonly SR: string;
}

export interface FakePool extends AsyncDisposable {
  readonly hosts: FakeHost[];
  readonly otherConfig: Record<string, string>;
  readonly secrets: Map<string, string>;
  /** By their uuids. */
  readonly vdis: Map<string, FakeVdi>;
  readonly pluggedSrs: Set<string>;
  /** The PBDs of those SRs that are not attached, as `SR HOST`. */
  readonly unplugged: Set<string>;
  haEnabled: boolean;
  haStack: string;
  /** The names of the tasks that run. */
  readonly tasks: string[];
  /** The calls that change something, in their order. */
  readonly changes: string[];
}

type Call = (...parameters: readonly string[]) => unknown;

/** An error of XenAPI. */
export class Refusal extends Error {
  readonly data: readonly string[];

  constructor(code: string, ...data: readonly string[]) {
    super(code);
    this.data = data;
  }
}

/** Serves XenAPI on a socket. */
export async function serveFakePool(socket: string, hosts: readonly FakeHost[]): Promise<FakePool> {
  const pool: Omit<FakePool, typeof Symbol.asyncDispose> = {
    hosts: [...hosts],
    otherConfig: {},
    secrets: new Map(),
    vdis: new Map(),
    pluggedSrs: new Set(),
    unplugged: new Set(),
    haEnabled: false,
    haStack: 'xhad',
    tasks: [],
    changes: [],
  };
  const calls = callsOf(pool);
  const server = createServer((request, response) => {
    const reply = (answer: object): void =>
      void response.end(JSON.stringify({ jsonrpc: '2.0', id: 1, ...answer }));
    void text(request).then(async (body) => {
      const { method, params } = JSON.parse(body) as { method: string; params: readonly string[] };
      const known = calls[method];
      try {
        if (known === undefined) throw new Refusal('MESSAGE_METHOD_UNKNOWN', method);
        reply({ result: (await known(...params.slice(1))) ?? '' });
      } catch (error) {
        const { message, data = [] } = error as Refusal;
        reply({ error: { code: 1, message, data } });
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  return Object.assign(pool, {
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  });
}

function callsOf(pool: Omit<FakePool, typeof Symbol.asyncDispose>): Readonly<Record<string, Call>> {
  const hostOf = (ref: string): FakeHost => {
    const host = pool.hosts.find(({ name }) => name === ref);
    if (host === undefined) throw new Refusal('HANDLE_INVALID', 'host', ref);
    return host;
  };
  return {
    'session.login_with_password': () => 'OpaqueRef:session',
    'session.logout': () => '',
    'pool.get_all_records': () => ({
      pool: {
        uuid: '0b1c2d3e-0000-4000-8000-000000000000',
        master: pool.hosts[0]?.name,
        ha_enabled: pool.haEnabled,
        ha_cluster_stack: pool.haStack,
        ha_host_failures_to_tolerate: 2,
        ha_plan_exists_for: 2,
        other_config: pool.otherConfig,
      },
    }),
    'host.get_all_records': () =>
      Object.fromEntries(
        pool.hosts.map(({ name, uuid }) => [name, { uuid, name_label: name, hostname: name }]),
      ),
    'PIF.get_all_records': () =>
      Object.fromEntries(
        pool.hosts.flatMap(({ name, addresses }) =>
          Object.entries(addresses).map(([network, IP]) => [
            `${name} ${network}`,
            { host: name, network, IP, management: network === 'management', currently_attached: true },
          ]),
        ),
      ),
    'pool.add_to_other_config': (_, key = '', value = '') => {
      if (key in pool.otherConfig) throw new Refusal('MAP_DUPLICATE_KEY', 'pool', 'other_config', key);
      pool.changes.push(`${key}=${value}`);
      pool.otherConfig[key] = value;
    },
    'pool.remove_from_other_config': (_, key = '') => {
      delete pool.otherConfig[key];
    },
    'pool.sync_database': () => void pool.changes.push('sync'),
    'message.create': (name = '', _, kind = '', uuid = '', body = '') =>
      void pool.changes.push([name, kind, uuid, body].join(' ')),
    'message.get': (kind = '', uuid = '') =>
      Object.fromEntries(
        pool.changes
          .filter((change) => change.includes(` ${kind} ${uuid} `))
          .map((change) => [change, { name: change.split(' ')[0] }]),
      ),
    'VDI.get_by_uuid': (uuid = '') => {
      if (!pool.vdis.has(uuid)) throw new Refusal('UUID_INVALID', 'VDI', uuid);
      return uuid;
    },
    'VDI.get_record': (ref = '') => pool.vdis.get(ref),
    'VDI.get_uuid': (ref = '') => {
      if (!pool.vdis.has(ref)) throw new Refusal('HANDLE_INVALID', 'VDI', ref);
      return ref;
    },
    'task.get_all_records': () =>
      Object.fromEntries(pool.tasks.map((name) => [name, { name_label: name, status: 'pending' }])),
    'SR.get_all_records': () =>
      Object.fromEntries([...pool.pluggedSrs].map((uuid) => [uuid, { uuid, type: 'gfs2', shared: true }])),
    'PBD.get_all_records': () =>
      Object.fromEntries(
        [...pool.pluggedSrs].flatMap((SR) =>
          pool.hosts.map(({ name }) => [
            `${SR} ${name}`,
            { SR, host: name, currently_attached: !pool.unplugged.has(`${SR} ${name}`), device_config: {} },
          ]),
        ),
      ),
    'PBD.plug': (ref = '') => void pool.unplugged.delete(ref),
    'SR.get_type': () => 'gfs2',
    'SR.get_name_label': (ref = '') => ref,
    'SR.get_PBDs': (ref = '') => [`PBD of ${ref}`],
    'PBD.get_currently_attached': (ref = '') => pool.pluggedSrs.has(ref.slice('PBD of '.length)),
    'secret.get_by_uuid': (uuid = '') => {
      if (!pool.secrets.has(uuid)) throw new Refusal('UUID_INVALID', 'secret', uuid);
      return uuid;
    },
    'secret.get_value': (uuid = '') => pool.secrets.get(uuid),
    'secret.introduce': (uuid = '', value = '') => void pool.secrets.set(uuid, value),
    'secret.destroy': (uuid = '') => void pool.secrets.delete(uuid),
    'host.get_by_uuid': (uuid) => pool.hosts.find((host) => host.uuid === uuid)?.name,
    'host.get_name_label': (ref = '') => hostOf(ref).name,
    'host.call_plugin': async (ref = '', _, call = '', args) => {
      const host = hostOf(ref);
      pool.changes.push(`${host.name} ${call}`);
      return await host.plugin(call, Object(args)).catch((error: Error) => {
        throw error instanceof Refusal ? error : new Refusal('GFS2_SR', error.message);
      });
    },
  };
}
