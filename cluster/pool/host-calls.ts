/** Calls between the hosts of a pool. xapi runs the program `gfs2-sr-host` on the other host, as its plugin. */

import { PluginError, type SmapiError } from '../../src/smapi/errors.ts';
import type { LogLine } from '../../src/systemd/log-lines.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { type XenApi, XenApiError, XenApiSilent } from '../../src/xen-api.ts';
import type { ClusterState } from '../status.ts';
import type { PoolHost } from './pool.ts';
import type { StackSetting } from './stack-setting.ts';

/** A missing requirement of a host. */
export interface Lack {
  readonly about: string;
  /** Whether the host cannot join without it. */
  readonly needed: boolean;
  readonly found: string;
  readonly mend: string;
}

/** A line of the time line. */
export interface ReportEvent extends LogLine {
  readonly details?: readonly string[];
}

/** A host's part of gfs2-sr diagnostics --pool. */
export interface HostReport {
  /** The host's clock at the begin and the end of its report, in milliseconds since 1970. */
  readonly clock: readonly [number, number];
  /** Versions, mounts and services, as text. */
  readonly installation: string;
  readonly cluster: ClusterState;
  /** Each path of each LUN, with the registrations that it shows. */
  readonly paths: readonly string[];
  readonly events: readonly ReportEvent[];
  /** The parts that could not be read, with the reasons. */
  readonly missing: readonly string[];
}

/** The calls and their answers. Arguments hold no secrets, because xapi shows them in the list of processes. */
export interface HostCalls {
  /** Grows a disk that runs on the host. The arguments are `sr`, `key` and `size`. */
  readonly grow: { readonly refusal?: Pick<SmapiError, 'code' | 'params' | 'message'> };
  /** Gives a disk that runs on the host its stored limits. The arguments are `sr` and `key`. */
  readonly limit: Record<string, never>;
  /** Whether the host can join. */
  readonly look: { readonly version: string; readonly initiator: string; readonly lacks: readonly Lack[] };
  /** Writes the configuration from xapi's data, and opens the firewall. */
  readonly 'set-up': {
    readonly digest: string;
    readonly runsWithAnother: boolean;
    /** What the host has opened, or why it could not. Hosts without a firewall answer neither. */
    readonly opened?: string;
    readonly notOpened?: string;
  };
  /** Makes the corosync of every host read its configuration again. */
  readonly reload: Record<string, never>;
  readonly start: { readonly waitsFor?: string };
  readonly stop: Record<string, never>;
  /** The digest is empty if the host has no configuration or no key. */
  readonly status: {
    readonly version: string;
    readonly digest: string;
    readonly cluster: ClusterState;
    /** Versions without high availability lack these two. */
    readonly stack?: StackSetting;
    readonly hasWatchdog?: boolean;
  };
  readonly report: HostReport;
  /** Returns before xapi has stopped. */
  readonly 'restart-xapi': Record<string, never>;
}

/** The program, as it is installed in /etc/xapi.d/plugins. */
export const hostPlugin = 'gfs2-sr-host';

/**
 * Makes a call on a host.
 *
 * @throws PluginError with the host's name and its own error, or the reason why it cannot be reached.
 */
export async function callHost<Name extends keyof HostCalls>(
  xapi: XenApi,
  { ref, label }: Pick<PoolHost, 'ref' | 'label'>,
  name: Name,
  args: Readonly<Record<string, string>> = {},
): Promise<HostCalls[Name]> {
  try {
    return JSON.parse(
      await xapi.call<string>('host.call_plugin', ref, hostPlugin, name, args),
    ) as HostCalls[Name];
  } catch (error) {
    throw new PluginError('HostFailed', `${label}: ${reasonOf(error)}`, { cause: error });
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof XenApiSilent)
    return 'the host does not answer; start it if it is off, or repeat the command if it is busy';
  if (!(error instanceof XenApiError)) return messageOf(error);
  const { code, parameters } = error;
  if (code === 'XENAPI_MISSING_PLUGIN')
    return 'gfs2-iscsi-sr is not installed there, or an older version of it';
  if (code === 'CANNOT_CONTACT_HOST' || code === 'HOST_OFFLINE')
    return 'the host does not answer; start it, or xe host-forget it';
  // The program's own error.
  if (code === 'GFS2_SR') return parameters.join(' ');
  return error.message;
}

/** Finds a host for {@link callHost} by its uuid. */
export async function findHost(xapi: XenApi, uuid: string): Promise<Pick<PoolHost, 'ref' | 'label'>> {
  const ref = await xapi.call<string>('host.get_by_uuid', uuid);
  return { ref, label: await xapi.call<string>('host.get_name_label', ref) };
}
