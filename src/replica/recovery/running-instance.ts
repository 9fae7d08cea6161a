import { once } from 'node:events';
import { connect } from 'node:net';
import { urlToHttpOptions } from 'node:url';
import { lookup } from '../../base/net/lookup.ts';
import type { RehearsalKey } from '../records/promotion-key.ts';
import { firstWithin } from './survey.ts';

/**
 * During a rehearsal, a running instance holds the virtual members' ports, but serves nothing there.
 * A proxy would accept a connection too, so this is no reason to refuse a promotion.
 */
export async function warnOfRunningInstance(
  { virtualUrls }: RehearsalKey,
  signal: AbortSignal,
): Promise<string | undefined> {
  const sockets = virtualUrls.map(url => {
    const { hostname, protocol, port } = urlToHttpOptions(new URL(url));
    const usualPort = protocol === 'https:' ? 443 : 80;
    const socket = connect({ host: hostname ?? '', port: Number(port ?? usualPort), lookup });
    // The instance resets each connection.
    return socket.on('error', () => undefined);
  });
  try {
    const probes = sockets.map((socket, i) => once(socket, 'connect').then(() => virtualUrls[i]));
    const url = await firstWithin(probes, signal);
    return (
      url &&
      `etcd-syncer seems to be running at ${url}. To keep the source's writes that it has received, fail over on its host instead, without --standby-only`
    );
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}
