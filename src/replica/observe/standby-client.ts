import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { loadLogin, type OptionPrefix } from '../../config/load.ts';
import { maySendSourceLogin } from '../../config/schemes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';
import { discover, STRAGGLER_MS } from '../../transport/discovery.ts';
import { formatId } from '../../transport/peer-http.ts';
import { discoverStandby } from '../member-lists/standby-cluster.ts';
import { ClientPorts, tryEachPort, urlsLike } from '../peer/client-ports.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { withStandbyPeers } from './locate-standby.ts';

export interface DestinationAccess extends Disposable {
  readonly client: EtcdClient;
}

/**
 * Connects to the standby's client API with the source's login, so that `check` and `probe` need only
 * the configuration of `run`. The client fails over among the members that respond now.
 */
export async function openStandbyClient(context: Context): Promise<DestinationAccess> {
  const { config, logger } = await withStandbyPeers(context);
  using opened = new DisposableStack();
  const { http, tls: peerTls } = opened.use(
    await openPeerClient(standbyPeerSettings(config), logger),
  );
  const members = await discoverStandby(http, config.standbyPeers, undefined, true).then(
    ({ real }) => real,
    async (error: unknown) => {
      if (toSyncerError(error).code !== 'STANDBY_REMOVED') throw error;
      return (await discover(http, config.standbyPeers, STRAGGLER_MS))[0]?.members ?? [];
    },
  );
  const ports = opened.use(new ClientPorts(context, { members, http, peerTls }));
  const readable = utf8ToByteString(config.checkpointPrefix);
  const found = await ports.findResponding();
  const client = await tryEachPort(found, async (trial, port) => {
    await readHeader(trial, readable);
    return trial.withEndpoints(urlsLike(port, found));
  });
  opened.use(client);
  const kept = opened.move();
  return { client, [Symbol.dispose]: () => kept.dispose() };
}

/** The standby's addresses may have come to lead to the source, which has the same leases. */
export async function openVerifiedStandby(
  context: Context,
  standby: bigint,
): Promise<DestinationAccess> {
  const access = await openStandbyClient(context);
  try {
    const found = toId((await access.client.status()).header?.cluster_id);
    if (found === standby) return access;
    const text = `${access.client.endpoint} leads to cluster ${formatId(found)}, not ${formatId(standby)}`;
    throw new SyncerError('PEER_CLUSTER_MISMATCH', text);
  } catch (error) {
    access[Symbol.dispose]();
    throw error;
  }
}

/** Connects at --dest-endpoints if there are any, and else through the peer ports. */
export async function openStandby(context: Context): Promise<DestinationAccess> {
  if (context.config.destEndpoints.length === 0) return await openStandbyClient(context);
  const client = await openAtEndpoints(context);
  return { client, [Symbol.dispose]: () => client.close() };
}

/** Falls back to the source's login, because seeding replaces --dest-user with the source's users. */
async function openAtEndpoints(context: Context): Promise<EtcdClient> {
  const { config, environment } = context;
  const open = async (side: OptionPrefix): Promise<EtcdClient> => {
    const login = loadLogin(side, config, environment);
    return await destinationCluster(context).connect({ login });
  };
  if (config.sourceUser === undefined || !maySendSourceLogin(config)) return await open('dest');
  using trial = await open('dest');
  const key = utf8ToByteString(config.checkpointPrefix);
  // The command itself reports any other failure.
  const isRejected = await readHeader(trial, key).then(
    () => false,
    error =>
      ['authentication failed', 'user name is empty'].some(text => isEtcdError(error, text)) ||
      (config.destUser === undefined && isEtcdError(error, 'permission denied')),
  );
  return await open(isRejected ? 'source' : 'dest');
}
