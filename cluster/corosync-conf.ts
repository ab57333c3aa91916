/** Writes corosync.conf(5), and reads the values that are compared. */
import type { ClusterConfiguration } from './configuration.ts';

/**
 * Forms corosync.conf. Hosts talk over knet, one link for each network, encrypted and authenticated.
 *
 * A cluster that starts waits until it has seen all its hosts (`wait_for_all`), because a part of it could switch off hosts
 * that start slowly. Without power fencing, the monitor ends that wait for a majority. With two hosts, one vote is enough (`two_node`), because each must continue
 * alone after it has fenced the other.
 */
export function formCorosyncConf({ name, token, nodes }: ClusterConfiguration): string {
  const blocks = [
    block('totem', [
      'version: 2',
      `cluster_name: ${name}`,
      'transport: knet',
      // The default loads more libraries by name. Our package does not bring them.
      'crypto_model: openssl',
      'crypto_cipher: aes256',
      'crypto_hash: sha256',
      `token: ${token}`,
    ]),
    block(
      'nodelist',
      nodes.flatMap((node) =>
        block('node', [
          `nodeid: ${node.id}`,
          `name: ${node.name}`,
          ...node.addresses.map((address, link) => `ring${link}_addr: ${address}`),
        ]),
      ),
    ),
    block('quorum', [
      'provider: corosync_votequorum',
      ...(nodes.length === 2 ? ['two_node: 1'] : []),
      'wait_for_all: 1',
    ]),
    block('logging', ['to_logfile: no', 'to_stderr: no', 'to_syslog: yes']),
  ];
  return [
    '# Written by gfs2-sr; the same on every host. Change it with: gfs2-sr cluster set-up',
    ...blocks.flat(),
    '',
  ].join('\n');
}

/** The numbers of the hosts that a corosync.conf names. */
export function configuredHosts(text: string): readonly number[] {
  return [...text.matchAll(/^\s*nodeid:\s*(\d+)/gm)].map(([, id]) => Number(id));
}

/** The numbers of those hosts, by each of their addresses. */
export function hostsByAddress(text: string): ReadonlyMap<string, number> {
  return new Map(
    [...text.matchAll(/^\s*node\s*\{([^}]*)\}/gm)].flatMap(([, node = '']) =>
      configuredHosts(node).flatMap((id) =>
        [...node.matchAll(/^\s*ring\d_addr:\s*(\S+)/gm)].map(([, address = '']) => [address, id] as const),
      ),
    ),
  );
}

/** The milliseconds of silence until a host counts as lost. Undefined if the file does not set it. */
export function tokenOf(text: string): number | undefined {
  const [, token] = /^\s*token:\s*(\d+)/m.exec(text) ?? [];
  return token === undefined ? undefined : Number(token);
}

function block(name: string, lines: readonly string[]): readonly string[] {
  return [`${name} {`, ...lines.map((line) => `  ${line}`), '}'];
}
