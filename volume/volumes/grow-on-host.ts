/**
 * Grows a disk that runs on another host. xapi follows `Activated_on_another_host` only for snapshots (storage_mux.ml
 * of xen-api). So this host calls the other one through xapi's plugin `gfs2-sr-host`, and holds no lock meanwhile.
 */
import { callHost, findHost, type HostCalls } from '../../cluster/pool/host-calls.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { PluginError, SmapiError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { withXenApi, type XenApi, XenApiError } from '../../src/xen-api.ts';
import { type AttachedSr, getAttached } from '../attached/attached.ts';
import { readCatalog } from '../store/catalog.ts';
import { getVolume } from './base.ts';
import { growHere } from './grow-here.ts';

/** Milliseconds. The other host may wait 60 s for the catalog, 30 s for the disk and 30 s for its process. */
const limit = 150_000;

/**
 * Asks a host to grow the disk that it runs.
 *
 * @param host its uuid.
 * @throws PluginError `VolumeInUse` if the host cannot be asked, `ResizeFailed`; the host's own error, as growHere.
 */
export async function growOnHost(host: string, sr: AttachedSr, key: string, size: bigint): Promise<void> {
  waitsFor(`the host ${host}`, limit + 10_000);
  const request = { sr: sr.uuid, key, size: String(size) };
  const { refusal } = await withXenApi(limit, (xapi) => ask(xapi, host, request)).catch((error: unknown) => {
    throw new PluginError(
      'VolumeInUse',
      `The volume ${key} is in use on the host ${host}, which has not confirmed its growth (${messageOf(error)}). Check that xapi runs and that both hosts have this version, or shut down the VM. Then repeat the call.`,
      { cause: error },
    );
  });
  if (refusal !== undefined) throw new SmapiError(refusal.code, refusal.params, refusal.message);
  // The catalog gets the new size last, after the device of the guest.
  const grown = await readCatalog(sr, ({ database }) => getVolume(database, key).image.virtualSize);
  if (grown >= size) return;
  throw new PluginError(
    'ResizeFailed',
    `The host ${host} has answered, but the volume ${key} still has ${grown} bytes. Run gfs2-sr on that host, and repeat the call.`,
  );
}

async function ask(
  xapi: XenApi,
  host: string,
  request: Readonly<Record<string, string>>,
): Promise<HostCalls['grow']> {
  const found = await findHost(xapi, host);
  try {
    return await callHost(xapi, found, 'grow', request);
  } catch (error) {
    const { cause } = error as Error;
    if (!(cause instanceof XenApiError && cause.code === 'XENAPI_PLUGIN_FAILURE')) throw error;
    // The program has died there. Requests of the guest may wait until the next call resumes them.
    return await callHost(xapi, found, 'grow', request);
  }
}

/** Answers {@link growOnHost}. Never asks a third host, so that two hosts cannot call each other for ever. */
export async function answerGrowth({
  sr,
  key,
  size = '',
}: Readonly<Record<string, string>>): Promise<HostCalls['grow']> {
  if (sr === undefined || key === undefined || !/^\d+$/.test(size)) {
    throw new Error('the call "grow" needs the arguments sr, key and size in bytes');
  }
  try {
    await growHere(getAttached(sr), key, BigInt(size));
    return {};
  } catch (error) {
    if (!(error instanceof SmapiError)) throw error;
    return { refusal: { code: error.code, params: error.params, message: messageOf(error) } };
  }
}
