import { expect, it } from 'vitest';
import type { Group, GroupEvent } from '../group/index.ts';
import type { Task } from './messages.ts';
import { Peers } from './peers.ts';

/** A group with a second host. */
class FakeGroup implements Group {
  readonly self = { nodeId: 1, pid: 1 };
  readonly #told: GroupEvent[] = [
    { kind: 'members', members: [this.self, { nodeId: 2, pid: 2 }], joined: [], gone: [] },
    { kind: 'hosts', hosts: [1, 2] },
  ];
  #news = Promise.withResolvers<void>();
  readonly events = this.#listen();

  tell(event: GroupEvent): void {
    this.#told.push(event);
    this.#news.resolve();
  }

  async send(text: string): Promise<void> {
    this.tell({ kind: 'message', from: this.self, text });
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  async *#listen(): AsyncGenerator<GroupEvent> {
    for (;;) {
      yield* this.#told.splice(0);
      await this.#news.promise;
      this.#news = Promise.withResolvers();
    }
  }
}

it('rejects an unknown request at once', async () => {
  const group = new FakeGroup();
  const others: string[] = [];
  const handlers = {
    updateHosts: () => {},
    noteProbe: () => {},
    handle: async () => ({ done: [], failed: {} }),
  };
  const peers = new Peers(group, handlers);
  void peers.follow();
  const send = group.send.bind(group);
  group.send = async (text) => {
    others.push(text);
    await send(text);
  };
  const asked = peers.ask({ dance: 'lun1' } as unknown as Task);
  const sent = JSON.parse(others[0] ?? '') as { readonly id: string; readonly version: number };
  expect(sent.version).toBe(1);
  // The second host has a later version and handles the request.
  const done = { say: 'done', id: sent.id, done: [], failed: {}, version: 2 };
  group.tell({ kind: 'message', from: { nodeId: 2, pid: 2 }, text: JSON.stringify(done) });
  await expect(asked).rejects.toThrow(
    'on node 1: its version of gfs2-iscsi-sr does not support this request',
  );
});
