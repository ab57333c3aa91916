/**
 * XenAPI over the socket of this host's xapi, which only root can use. On other members of a pool, it answers
 * for the coordinator.
 */
import { request } from 'node:http';
import { hostPaths } from './host-paths.ts';

/** An error that xapi returns for a call. */
export class XenApiError extends Error {
  override readonly name = 'XenApiError';
  /** The error's code, such as `HANDLE_INVALID`. */
  readonly code: string;
  readonly parameters: readonly string[];

  constructor(method: string, code: string, parameters: readonly string[]) {
    super(`xapi refuses ${method}: ${[code, ...parameters].join(' ')}`);
    this.code = code;
    this.parameters = parameters;
  }
}

/** A session. */
export interface XenApi {
  /**
   * Makes a call, with the session as its first parameter.
   *
   * @throws XenApiError; Error if xapi does not answer.
   */
  call<Result>(method: string, ...parameters: readonly unknown[]): Promise<Result>;
  /** The same session with a shorter time limit. */
  within(limit: number): XenApi;
}

/** The error if xapi does not answer in time. That can take minutes if a call is for a host that is off. */
export class XenApiSilent extends Error {
  override readonly name = 'XenApiSilent';
}

/**
 * Opens a session, runs an action, and closes the session.
 *
 * @param limit milliseconds for everything, because a call on a member of a pool waits while the coordinator
 * is unreachable.
 */
export async function withXenApi<T>(limit: number, action: (xapi: XenApi) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(limit);
  const session = await call<string>(signal, 'session.login_with_password', ['root', '', '2.21', 'gfs2-sr']);
  try {
    return await action(inSession(session, signal));
  } finally {
    // xapi closes a remaining session by itself.
    await call(signal, 'session.logout', [session]).catch(() => {});
  }
}

function inSession(session: string, signal: AbortSignal): XenApi {
  return {
    call: (method, ...parameters) => call(signal, method, [session, ...parameters]),
    within: (limit) => inSession(session, AbortSignal.any([signal, AbortSignal.timeout(limit)])),
  };
}

/**
 * Reads the value of a XenAPI secret.
 *
 * @throws Error with xapi's answer, or because there was none.
 */
export function readSecret(uuid: string): Promise<string> {
  return withXenApi(10_000, async (xapi) =>
    xapi.call<string>('secret.get_value', await xapi.call('secret.get_by_uuid', uuid)),
  );
}

/**
 * Destroys a XenAPI secret, if it exists.
 *
 * @throws Error as {@link readSecret}.
 */
export async function destroySecret(xapi: XenApi, uuid: string): Promise<void> {
  try {
    await xapi.call('secret.destroy', await xapi.call('secret.get_by_uuid', uuid));
  } catch (error) {
    if (!(error instanceof XenApiError && error.code === 'UUID_INVALID')) throw error;
  }
}

async function call<Result>(
  signal: AbortSignal,
  method: string,
  params: readonly unknown[],
): Promise<Result> {
  const text = await post(signal, JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }));
  const { result, error } = parseAnswer(text);
  if (error !== undefined && error !== null) throw readError(method, error);
  return result as Result;
}

function parseAnswer(text: string): { readonly result?: unknown; readonly error?: unknown } {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message is left out, because it quotes the text, which may contain a secret.
    throw new Error('xapi answered no JSON');
  }
}

/**
 * Reads an error of xapi. Members of a pool return errors as a list, and the coordinator returns an object.
 */
function readError(method: string, error: unknown): XenApiError {
  const { message, data } = error as { readonly message?: string; readonly data?: readonly string[] };
  const [code = 'unknown', ...parameters] = Array.isArray(error) ? error : [message, ...(data ?? [])];
  return new XenApiError(method, String(code), parameters.map(String));
}

function post(signal: AbortSignal, body: string): Promise<string> {
  const options = { socketPath: hostPaths.xapi, path: '/jsonrpc', method: 'POST', agent: false, signal };
  return new Promise((resolve, reject) => {
    const sent = request(options, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('error', reject);
      response.on('end', () => {
        const text = Buffer.concat(chunks).toString();
        if (response.statusCode === 200) resolve(text);
        else reject(new Error(`xapi answered ${response.statusCode}`));
      });
    });
    sent.on('error', (error) =>
      reject(signal.aborted ? new XenApiSilent('xapi has not answered in time') : explain(error)),
    );
    sent.setHeader('Content-Length', Buffer.byteLength(body));
    sent.end(body);
  });
}

/** Keeps the code of the error. */
function explain(error: NodeJS.ErrnoException): Error {
  if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED')
    error.message = `xapi is not running on this host (${error.code}). Start it, or use gfs2-sr cluster status`;
  return error;
}
