/** Joins a cluster by an invitation. */
import { isIPv6 } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { PluginError, receivedError } from '../../src/smapi/errors.ts';
import { hostAddresses } from './addresses.ts';
import { type Invitation, type JoinAnswer, joinPort, tlsOptions } from './invitation.ts';
import { parseRecord } from './record.ts';

/** Milliseconds. Hosts that join at the same time wait for each other. */
const timeout = 180_000;
const connectTimeout = 10_000;

/**
 * Asks a host of the cluster to add this one.
 *
 * @throws PluginError `ClusterNotReached`, `InvitationUnknown`, or that host's error.
 */
export async function askToJoin(
  host: string,
  invitation: Invitation,
  name: string,
  port = joinPort,
): Promise<Exclude<JoinAnswer, { error: unknown }>> {
  const socket = connect({
    host,
    port,
    ...tlsOptions,
    checkServerIdentity: () => undefined,
    pskCallback: () => ({ psk: invitation.secret, identity: invitation.identity }),
  });
  let late = false;
  const giveUp = (): void => {
    late = true;
    socket.destroy();
  };
  let timer = setTimeout(giveUp, connectTimeout);
  socket.once('secureConnect', () => {
    clearTimeout(timer);
    timer = setTimeout(giveUp, timeout);
  });
  let answer: string;
  try {
    socket.write(`${JSON.stringify({ name, addresses: hostAddresses() })}\n`);
    answer = await text(socket);
  } catch (error) {
    throw failure(host, late ? undefined : (error as NodeJS.ErrnoException));
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
  if (answer === '') throw failure(host, undefined);
  const parsed = parseAnswer(host, answer);
  if ('error' in parsed) throw receivedError(parsed.error);
  return parsed;
}

function parseAnswer(host: string, answer: string): JoinAnswer {
  try {
    const parsed = JSON.parse(answer) as JoinAnswer;
    if ('error' in parsed) return parsed;
    return { record: parseRecord(JSON.stringify(parsed.record)), key: parsed.key };
  } catch (error) {
    throw new PluginError(
      'ClusterNotReached',
      `The connection to ${host} ended in the middle of its answer; run the same command again.`,
      { cause: error },
    );
  }
}

function failure(host: string, error: NodeJS.ErrnoException | undefined): PluginError {
  if (error?.code === 'EPROTO' || error?.code?.startsWith('ERR_SSL') === true) {
    return new PluginError(
      'InvitationUnknown',
      `${host} does not know this invitation, or it is over; make another one there: gfs2-sr cluster invite`,
    );
  }
  const place = `${isIPv6(host) ? `[${host}]` : host}:${joinPort}`;
  return new PluginError(
    'ClusterNotReached',
    `${place} does not answer (${error?.code ?? 'no answer in time'}); see that its port ${joinPort} is open for TCP, and that an invitation is open there: gfs2-sr cluster invite`,
  );
}
