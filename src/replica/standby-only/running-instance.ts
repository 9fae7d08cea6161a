import { once } from 'node:events';
import { connect } from 'node:net';
import { urlToHttpOptions } from 'node:url';
import { lookup } from '../../base/net/lookup.ts';
import { openSocket } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { RehearsalKey } from '../records/promotion-key.ts';
import { served } from './refusals.ts';
import { firstWithin } from './survey.ts';

/** Throws PROMOTE_STANDBY_SERVED. A service that is broken or slow must not block a failover. */
export async function deferToOwnService(
  dataDir: DataDir,
  standby: bigint,
  signal: AbortSignal,
): Promise<void> {
  const ask = async (): Promise<boolean> => {
    using running = await openSocket(dataDir);
    const status = await running?.call({ path: '/status?fresh' });
    return status !== undefined && canFailOverRehearsal(status as Status, standby);
  };
  if (await firstWithin([ask()], signal))
    throw served(
      `etcd-syncer is running in ${dataDir}, and can fail over with the primary's writes`,
    );
}

export function canFailOverRehearsal(
  { phase, destination, failover }: Status,
  standby: bigint,
): boolean {
  return (
    phase === 'rehearsing' &&
    destination.cluster_id === formatId(standby) &&
    failover?.answer === 'yes'
  );
}

/**
 * During a rehearsal, a running instance holds the virtual members' ports, but serves nothing there.
 * A proxy would accept a connection too, so this is no reason to refuse a promotion.
 */
export async function warnOfRunningInstance(
  { virtualUrls }: RehearsalKey,
  willPromote: boolean,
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
    const advice = willPromote
      ? 'Keep its data directory, which may hold writes of the primary that this cluster lacks'
      : "To keep the primary's writes that it has received, fail over on its host instead, without --standby-only";
    return url && `etcd-syncer seems to be running at ${url}. ${advice}`;
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}
