/** Hosts that come with an invitation, over real connections, to a cluster that is only a record. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createServer } from 'node:tls';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PluginError } from '../../src/smapi/errors.ts';
import { makeInvitation, parseInvitation, tlsOptions } from './invitation.ts';
import { Invitations } from './invitations.ts';
import { askToJoin } from './join.ts';
import { Members } from './members.ts';
import { type MembersRecord, withoutHost } from './record.ts';

const self = '127.0.0.1';
/** Of no service; other tests may run. */
const port = 20_000 + (process.pid % 10_000);

let record: MembersRecord;
/** What the other hosts say to a change. */
let refusal: PluginError | undefined;
let invitations: Invitations;
const sockets: Socket[] = [];

beforeEach(() => {
  const nodes = [{ id: 1, name: 'host1', addresses: ['192.0.2.1'] }];
  record = { revision: 1, lastId: 1, name: 'test', token: 1000, nodes };
  refusal = undefined;
  const host = {
    readRecord: () => record,
    adopt: async () => {},
    reload: async () => {},
    configuredHosts: () => [],
    askCluster: async () => ({
      nodeId: 1,
      quorate: true,
      members: record.nodes.map(({ id, name }) => ({ nodeId: id, name, online: true })),
    }),
  };
  const members = new Members(host, async (task) => {
    if (refusal !== undefined) throw refusal;
    if ('adopt' in task) record = task.adopt;
  });
  invitations = new Invitations(members, () => Buffer.alloc(256), port);
});
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  void invitations.close();
});

async function join(invitation: string, name: string): Promise<readonly string[]> {
  const { record: joined } = await askToJoin(self, parseInvitation(invitation), name, port);
  return joined.nodes.map((node) => node.name);
}

describe('an invitation', () => {
  it('opens the firewall before it is handed out, and the last one closes it', async () => {
    const states: boolean[] = [];
    const own = new Invitations(
      {} as Members,
      () => Buffer.alloc(256),
      port,
      async (is) => states.push(is),
    );
    await own.make();
    expect(states).toEqual([true]);
    await own.close();
    expect(states).toEqual([true, false]);
  });

  it('admits a host that comes again, and no other machine once that host has left', async () => {
    const invitation = await invitations.make();
    for (let twice = 0; twice < 2; twice++) {
      expect(await join(invitation, 'host2')).toEqual(['host1', 'host2']);
    }
    record = withoutHost(record, 2);
    for (const name of ['host2', 'host3']) {
      await expect(join(invitation, name)).rejects.toThrow('has admitted a host already');
    }
    expect(await join(await invitations.make(), 'host2')).toEqual(['host1', 'host2']);
  });

  it('is left to others by a host that was refused', async () => {
    const invitation = await invitations.make();
    refusal = new PluginError('NameTaken', 'not now');
    await expect(join(invitation, 'host2')).rejects.toThrow('not now');
    refusal = undefined;
    expect(await join(invitation, 'host3')).toEqual(['host1', 'host3']);
  });

  it('admits one of two hosts that come at the same time', async () => {
    const invitation = await invitations.make();
    const joined = await Promise.allSettled(['host2', 'host3'].map((name) => join(invitation, name)));
    expect(joined.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect(record.nodes).toHaveLength(2);
  });
});

it('half an answer is named, with what to do', async () => {
  const { secret, identity } = makeInvitation();
  const server = createServer({ ...tlsOptions, pskCallback: () => secret }, (socket) => {
    socket.once('data', () => socket.end('{"record":{"revision":1,'));
  });
  server.listen(port, self);
  await once(server, 'listening');
  try {
    const joining = askToJoin(self, { secret, identity }, 'host2', port);
    await expect(joining).rejects.toThrow('ended in the middle of its answer; run the same command again');
  } finally {
    server.close();
  }
});

it.each([
  ['close their half', (socket: Socket) => socket.end()],
  ['say nothing', () => {}],
  ['say something else', (socket: Socket) => socket.write('GET / HTTP/1.1\r\n\r\n')],
])('callers that %s keep nobody away', async (_what, act) => {
  const invitation = await invitations.make();
  for (let callers = 0; callers < 40; callers++) {
    const socket = connect({ host: self, port, allowHalfOpen: true });
    socket.on('error', () => {});
    sockets.push(socket);
    await once(socket, 'connect');
    act(socket);
  }
  expect(await join(invitation, 'host2')).toEqual(['host1', 'host2']);
});
