/** Reads xhad.conf, in which xapi gives its settings to every cluster stack (xen-api, ocaml/xapi/xha_interface.ml). */
import { isUuid } from '../../src/uuid.ts';
import { ScriptError } from './script-error.ts';
import type { HaSettings } from './state.ts';

/**
 * @param nodeIds the numbers of the cluster's hosts, by their addresses.
 * @throws ScriptError
 */
export function parseXhadConf(text: string, nodeIds: ReadonlyMap<string, number>): HaSettings {
  const [generation = ''] = elements(text, 'GenerationUUID');
  const timeout = Number(elements(text, 'HeartbeatTimeout')[0]) * 1000;
  const hosts = elements(text, 'host').map((host) => {
    const [[uuid = ''], [address = '']] = [elements(host, 'HostID'), elements(host, 'IPaddress')];
    const nodeId = nodeIds.get(address);
    if (nodeId !== undefined) return { nodeId, uuid };
    throw new ScriptError(
      'invalidSettings',
      `The host ${address} is not in the cluster; run: gfs2-sr pool enable`,
    );
  });
  const hasHosts = hosts.length > 0 && hosts.every(({ uuid }) => isUuid(uuid));
  if (isUuid(generation) && Number.isSafeInteger(timeout) && timeout > 0 && hasHosts)
    return { generation, timeout, hosts };
  throw new ScriptError(
    'invalidSettings',
    'xhad.conf lacks its generation, timeout or hosts. Disable high availability, and enable it again.',
  );
}

function elements(text: string, name: string): readonly string[] {
  return [...text.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, 'gs'))].map(([, content = '']) =>
    content.trim(),
  );
}
