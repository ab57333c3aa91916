/** Manages this host's invitations, and admits joining hosts. The port is open only while there is an invitation. */
import { isIP } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { ClusterNode } from '../configuration.ts';
import { isInNetworkOf } from './addresses.ts';
import {
  formInvitation,
  type Invitation,
  type JoinAnswer,
  type JoinRequest,
  joinPort,
  makeInvitation,
  tlsOptions,
} from './invitation.ts';
import type { Members } from './members.ts';
import { findNode, formRecord, type MembersRecord, parseRecord, withHost } from './record.ts';
import { Strangers } from './strangers.ts';

/** Milliseconds. */
const lifetime = 3_600_000;
const requestTimeout = 10_000;
/** For errors while a host that has just joined is starting. */
const startTimeout = 120_000;
const startupErrors = [
  'ClusterNotRunning',
  'ClusterNotQuorate',
  // On a busy host, corosync answers only after it has found the other hosts.
  'DaemonSilent',
  'HostsOffline',
  'MembersNotChanged',
];
const retryPause = 1_000;
/** Characters of a request. */
const maximumLength = 10_000;

interface OpenInvitation extends Invitation {
  /** The number of the admitted host. The host may repeat its request, because the answer may have been lost. */
  admittedId?: number | undefined;
  /** Resolves when the last request was answered. Otherwise, two requests at once could both be admitted. */
  turn?: Promise<void>;
}

export class Invitations {
  readonly #members: Members;
  readonly #readKey: () => Uint8Array;
  readonly #port: number;
  readonly #setFirewall: (isInviting: boolean) => Promise<unknown>;
  readonly #strangers = new Strangers(requestTimeout);
  readonly #open = new Map<string, OpenInvitation>();
  /** The invitation of each connection. */
  readonly #invitationOf = new WeakMap<TLSSocket, OpenInvitation>();
  #server: Promise<Server> | undefined;
  /** The last change of the firewall. The next one waits for it. */
  #firewall: Promise<unknown> = Promise.resolve();

  /** @param setFirewall opens or closes the port in the host's firewall. */
  constructor(
    members: Members,
    readKey: () => Uint8Array,
    port = joinPort,
    setFirewall: (isInviting: boolean) => Promise<unknown> = async () => {},
  ) {
    this.#setFirewall = setFirewall;
    this.#members = members;
    this.#readKey = readKey;
    this.#port = port;
  }

  /**
   * Makes an invitation for one host. It is valid for an hour.
   *
   * @returns the text for that host.
   */
  async make(): Promise<string> {
    this.#server ??= this.#listen();
    try {
      await this.#server;
    } catch (error) {
      this.#server = undefined;
      throw error;
    }
    const invitation = makeInvitation();
    this.#open.set(invitation.identity, invitation);
    setTimeout(() => this.#end(invitation), lifetime).unref();
    await this.updateFirewall();
    return formInvitation(invitation);
  }

  /** Opens the port in the firewall while there are invitations, and closes it otherwise. */
  updateFirewall(): Promise<unknown> {
    const update = (): Promise<unknown> => this.#setFirewall(this.#open.size > 0);
    this.#firewall = this.#firewall.then(update, update);
    return this.#firewall;
  }

  /** Revokes all invitations. */
  async close(): Promise<void> {
    for (const invitation of [...this.#open.values()]) this.#end(invitation);
    await this.#firewall;
  }

  #end({ identity }: Invitation): void {
    this.#open.delete(identity);
    if (this.#open.size > 0) return;
    void this.#server?.then((server) => server.close());
    this.#server = undefined;
    void this.updateFirewall();
  }

  async #listen(): Promise<Server> {
    const server = createServer(
      {
        ...tlsOptions,
        handshakeTimeout: requestTimeout,
        allowHalfOpen: true,
        pskCallback: (socket, identity) => {
          const invitation = this.#open.get(identity);
          if (invitation !== undefined) this.#invitationOf.set(socket, invitation);
          return invitation?.secret ?? null;
        },
      },
      (socket) => {
        this.#strangers.release(socket);
        void this.#serve(socket);
      },
    );
    server.on('connection', (socket) => this.#strangers.add(socket));
    // The other side has no valid invitation.
    server.on('tlsClientError', (_, socket) => socket.destroy());
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject);
        server.listen(this.#port, resolve);
      });
    } catch (error) {
      throw new PluginError(
        'PortInUse',
        `This host cannot listen on port ${this.#port} for joining hosts (${(error as NodeJS.ErrnoException).code}). Find the program on this port, and stop it: ss -tlnp sport = :${this.#port}`,
      );
    }
    server.on('error', ({ message }) => log('warning', `invitations: ${message}`));
    return server;
  }

  async #serve(socket: TLSSocket): Promise<void> {
    socket.on('error', () => {});
    let answer: JoinAnswer;
    try {
      answer = await this.#admitInTurn(parseRequest(await readLine(socket)), socket);
    } catch (error) {
      const { name, message } = error as Error;
      answer = { error: { name, message } };
    }
    socket.end(JSON.stringify(answer));
    // The other side may never close its half.
    setTimeout(() => socket.destroy(), requestTimeout).unref();
  }

  async #admitInTurn(request: JoinRequest, socket: TLSSocket): Promise<JoinAnswer> {
    const invitation = this.#invitationOf.get(socket);
    if (invitation === undefined) throw new Error('This connection has no invitation.');
    const before = invitation.turn;
    const { promise, resolve } = Promise.withResolvers<void>();
    invitation.turn = promise;
    try {
      await before;
      return await this.#admit(request, socket, invitation);
    } finally {
      resolve();
    }
  }

  async #admit(request: JoinRequest, socket: TLSSocket, invitation: OpenInvitation): Promise<JoinAnswer> {
    const end = performance.now() + startTimeout;
    let offered: number | undefined;
    for (;;) {
      try {
        const record = await this.#members.change((current, { nodeId }) => {
          const self = current.nodes.find(({ id }) => id === nodeId);
          const addresses = chooseAddresses(self?.addresses ?? [], request, socket.remoteAddress);
          const next = admit(current, { name: request.name, addresses }, invitation);
          if (next !== current) offered = next.lastId;
          return next;
        });
        invitation.admittedId ??= offered;
        log('info', `${request.name} joins the cluster`);
        return { record, key: Buffer.from(this.#readKey()).toString('base64') };
      } catch (error) {
        // In spite of the error, the host may be a member now. Otherwise, the invitation stays valid for another host.
        const isMember = this.#members.record?.nodes.some(
          ({ id, name }) => id === offered && name === request.name,
        );
        if (isMember === true) invitation.admittedId ??= offered;
        const isStarting = error instanceof PluginError && startupErrors.includes(error.name);
        if (!isStarting || performance.now() >= end || socket.destroyed) throw error;
        await sleep(retryPause);
      }
    }
  }
}

/** Adds a host to the record. Returns the same record if this invitation has already admitted the host. */
function admit(
  record: MembersRecord,
  host: Omit<ClusterNode, 'id'>,
  { admittedId }: Pick<OpenInvitation, 'admittedId'>,
): MembersRecord {
  const namesake = findNode(record, host.name);
  // This also applies after the first host has left, because this host must be another machine.
  if (admittedId !== undefined && admittedId !== namesake?.id) {
    throw new PluginError(
      'InvitationUsed',
      'This invitation has admitted a host already. Make another one: gfs2-sr cluster invite',
    );
  }
  if (namesake === undefined) return parseRecord(formRecord(withHost(record, host)));
  if (admittedId !== undefined && String(namesake.addresses) === String(host.addresses)) return record;
  throw new PluginError(
    'NameTaken',
    `The cluster has a host named ${namesake.name}; if this one takes its place, run gfs2-sr cluster replace ${namesake.name} there, else give it another name: --name`,
  );
}

/**
 * Chooses the addresses of a joining host for the cluster's links.
 *
 * @param own the addresses of this host, one for each link.
 * @param remoteAddress the address of its connection. This host can reach it there, even if the networks differ.
 */
function chooseAddresses(
  own: readonly string[],
  { name, addresses }: JoinRequest,
  remoteAddress: string | undefined,
): readonly string[] {
  return own.map((address, link) => {
    const found = addresses.find((other) => isInNetworkOf(address, other));
    if (found !== undefined) return found.address;
    if (link === 0 && remoteAddress !== undefined) return remoteAddress.replace(/^::ffff:/, '');
    throw new PluginError(
      'NoCommonNetwork',
      `${name} has no address in the network of ${address}, which the hosts of this cluster use. Give it an address there.`,
    );
  });
}

/** Reads a request. Keeps the connection open for the answer. */
async function readLine(socket: TLSSocket): Promise<string> {
  const timer = setTimeout(() => socket.destroy(), requestTimeout);
  let request = '';
  try {
    for await (const chunk of socket.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
      request += chunk;
      if (request.includes('\n')) return request;
      if (request.length > maximumLength) break;
    }
  } finally {
    clearTimeout(timer);
  }
  throw invalidRequest();
}

function parseRequest(line: string): JoinRequest {
  try {
    const { name, addresses } = JSON.parse(line) as Partial<JoinRequest>;
    const areAddresses = addresses?.every(
      ({ address, prefix }) => isIP(address) !== 0 && Number.isInteger(prefix),
    );
    if (typeof name === 'string' && addresses !== undefined && areAddresses === true)
      return { name, addresses };
  } catch {
    // The line is incomplete, or no request.
  }
  throw invalidRequest();
}

function invalidRequest(): PluginError {
  return new PluginError('InvalidRequest', 'This is not a request to join a cluster.');
}
