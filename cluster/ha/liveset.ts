/** The answer of `ha_query_liveset` (xen-api, ocaml/xapi/xha_interface.ml). */
import { type HaState, type HostEntry, isLive } from './state.ts';

/**
 * @param self the uuid of this host.
 * @param isInCluster whether a host takes part in decisions. xapi calls this the access to the statefile.
 */
export function formLiveset(
  { hosts }: HaState,
  self: string,
  isInCluster: (host: HostEntry) => boolean,
): string {
  const flag = (name: string, value: boolean): string => `    <${name}>${value ? 'TRUE' : 'FALSE'}</${name}>`;
  return [
    '<?xml version="1.0" encoding="utf-8"?>',
    '<ha_liveset_info version="1.0">',
    '  <status>Online</status>',
    `  <localhost><HostID>${self}</HostID></localhost>`,
    ...hosts.flatMap((host) => [
      '  <host>',
      `    <HostID>${host.uuid}</HostID>`,
      flag('liveness', isLive(host)),
      flag('master', host.role === 'coordinator'),
      flag('statefile_access', isLive(host) && isInCluster(host)),
      flag('statefile_corrupted', false),
      flag('excluded', host.isExcluded),
      '  </host>',
    ]),
    '</ha_liveset_info>',
  ].join('\n');
}
