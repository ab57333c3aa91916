/** Stands in for xapi where a test needs XenAPI secrets, or who has a disk; it answers as xen-api v26.1.3 does on a pool's coordinator. */
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';

/** XenAPI with a few secrets; dispose of it to end it. */
export interface FakeXenApi extends AsyncDisposable {
  /** Its sessions that nobody has ended. */
  readonly sessions: ReadonlySet<string>;
  /** The uuids of the SRs whose usage it was told to read again. */
  readonly updatedSrs: readonly string[];
  /** Its calls about tasks, each with its parameters after the session. */
  readonly taskCalls: readonly (readonly unknown[])[];
}

/** The record of an SR, with the records of its disks. */
export interface FakeSr {
  readonly uuid: string;
  readonly name_label: string;
  readonly type: string;
  readonly sm_config: Record<string, string>;
  readonly disks?: readonly object[];
}

/** Answers the calls about records of SRs; undefined for other calls. */
function answerSrs(srs: Readonly<Record<string, FakeSr>>, { method, params }: Request): unknown {
  const [, subject = '', key = '', value = ''] = params.map(String);
  const sr = srs[/OpaqueRef:[^"]+/.exec(subject)?.[0] ?? ''];
  if (method === 'SR.get_all_records') return { result: srs };
  if (sr === undefined) return undefined;
  if (method === 'VDI.get_all_records_where') return { result: { ...sr.disks } };
  if (method === 'SR.remove_from_sm_config') delete sr.sm_config[key];
  else if (method !== 'SR.add_to_sm_config') return undefined;
  else if (key in sr.sm_config) return failure('MAP_DUPLICATE_KEY', 'SR', 'sm_config', subject, key);
  else sr.sm_config[key] = value;
  return { result: '' };
}

interface Request {
  readonly method: string;
  readonly params: readonly unknown[];
}

/**
 * Serves XenAPI on a socket.
 *
 * @param secrets their values by their uuids; both sides add to them.
 * @param disks by their uuids whether they are plugged to the control domain.
 * @param pbds records by their references; a test may add to them.
 * @param srs records by their references; calls change their `sm_config`.
 */
export async function serveFakeXenApi(
  socket: string,
  secrets: Map<string, string>,
  disks: ReadonlyMap<string, boolean> = new Map(),
  pbds: Readonly<Record<string, object>> = {},
  srs: Readonly<Record<string, FakeSr>> = {},
): Promise<FakeXenApi> {
  const sessions = new Set<string>();
  const updatedSrs: string[] = [];
  const taskCalls: unknown[][] = [];
  const answer = ({ method, params }: Request): unknown => {
    const [session = '', value = ''] = params.map((each) => (typeof each === 'string' ? each : undefined));
    if (method === 'session.login_with_password') {
      const opened = `OpaqueRef:${crypto.randomUUID()}`;
      sessions.add(opened);
      return { result: opened };
    }
    if (!sessions.has(session)) return failure('SESSION_INVALID', session);
    if (method === 'session.logout') {
      sessions.delete(session);
      return { result: '' };
    }
    if (method === 'VDI.get_by_uuid') {
      return disks.has(value) ? { result: `OpaqueRef:${value}` } : failure('UUID_INVALID', 'VDI', value);
    }
    if (method === 'VDI.get_VBDs') return { result: [`${value}/guest`, `${value}/dom0`] };
    if (method === 'VBD.get_VM') return { result: value };
    if (method === 'VM.get_is_control_domain') {
      return { result: value.endsWith('/dom0') && disks.get(value.replace(/^OpaqueRef:|\/dom0$/g, '')) };
    }
    if (method === 'SR.get_by_uuid') return { result: `OpaqueRef:${value}` };
    if (method === 'SR.update') {
      updatedSrs.push(value.replace('OpaqueRef:', ''));
      return { result: '' };
    }
    if (method.startsWith('task.')) {
      taskCalls.push([method, ...params.slice(1)]);
      return { result: method === 'task.create' ? `OpaqueRef:task-${taskCalls.length}` : '' };
    }
    if (method === 'PBD.get_all_records') return { result: pbds };
    const secret = secrets.get(value.replace('OpaqueRef:', ''));
    if (secret === undefined) return failure('UUID_INVALID', 'secret', value);
    if (method === 'secret.destroy') {
      secrets.delete(value.replace('OpaqueRef:', ''));
      return { result: '' };
    }
    return { result: method === 'secret.get_by_uuid' ? `OpaqueRef:${value}` : secret };
  };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const call: Request = JSON.parse(body);
      const answered = (answerSrs(srs, call) ?? answer(call)) as object;
      response.end(JSON.stringify({ jsonrpc: '2.0', id: 1, ...answered }));
    });
  });
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  return {
    sessions,
    updatedSrs,
    taskCalls,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function failure(message: string, ...data: readonly string[]): unknown {
  return { error: { code: 1, message, data } };
}
