import { createHash } from 'node:crypto';
import { SyncerError } from '../../../base/errors/errors.ts';
import { TlsSource } from '../../../base/tls/tls.ts';
import type { RunContext } from '../../../config/context.ts';
import { loadLogin, tlsFilesOf } from '../../../config/load.ts';
import type { Config } from '../../../config/options.ts';
import type { IdentifySource } from '../../../server/find-cluster-id.ts';
import type { LocalState } from '../../../storage/data-dir/storage.ts';
import type { Connection } from '../../source-api/buffered-source.ts';
import { ClientPort } from './client-port.ts';
import type { Address } from './connection.ts';
import { QuorumPort } from './quorum-port.ts';
import { StateScope, scopeOf, WHOLE_TREE } from './scope.ts';
import { CheckedPort } from './wrong-port.ts';
import { ZooKeeperSource } from './zookeeper-source.ts';

/** Derives the ensemble's ID from --source-name, because ZooKeeper has no cluster ID. */
export const identifyEnsemble: IdentifySource = async ({ config }) => ({
  clusterId: idOf(config),
  memberIds: [],
});

function idOf({ sourceName }: Pick<Config, 'sourceName'>): bigint {
  return hashToId(`zookeeper ${sourceName}`);
}

function hashToId(name: string): bigint {
  return createHash('sha256').update(name).digest().readBigUInt64BE(0);
}

/**
 * Prepares what a ZooKeeperSource needs: the identity and scope files in the data directory, TLS,
 * the login, and a transport (the `Port` interface, not a TCP port). The transport connects as an
 * observer if the servers' quorum addresses are configured (`config.ensemble`), and otherwise as a
 * client. Nothing is connected yet: the result's `open` creates the source that connects.
 *
 * Throws SOURCE_CLUSTER_MISMATCH if the data directory belongs to a different source.
 */
export async function openZooKeeper(
  context: RunContext,
  id: bigint,
  { state, snapshots }: LocalState,
): Promise<Connection> {
  const { config, environment, logger, errors } = context;
  if (id !== idOf(config)) {
    const text = `${config.dataDir} belongs to a source other than "${config.sourceName}": check --source-name and --data-dir`;
    throw new SyncerError('SOURCE_CLUSTER_MISMATCH', text);
  }
  // With --ha all instances observe at the same time, so each needs its own server ID.
  const serverId = serverIdOf(config.ha ? hashToId(await config.dataDir.instanceId()) : id);
  await config.dataDir.identity.write({
    clusterId: id,
    memberId: serverId,
    peerUrls: [],
  });
  const isObserver = config.ensemble.length > 0;
  // The scope is the set of subtrees that are read. StateScope records which of them the local copy
  // of the data covers, because that changes with the options.
  const nodes = isObserver ? WHOLE_TREE : scopeOf(config);
  const scope = await StateScope.open(
    config.dataDir.ensembleScope,
    nodes,
    () => state.durable.index,
  );
  const login = loadLogin('source', config, environment);
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger, error => {
    errors.record(error);
  });
  const addresses = addressesOf(isObserver ? config.ensemble : config.sourceClientEndpoints, tls);
  // CheckedPort reports addresses that lead to the wrong kind of ZooKeeper port.
  const port = new CheckedPort(
    isObserver ? new QuorumPort(addresses, serverId) : new ClientPort({ addresses, login }, nodes),
    addresses,
  );
  const options = { id, serverId, port, scope, state, snapshots };
  return {
    open: consumer => new ZooKeeperSource(context, options, consumer),
    close: async () => tls.close(),
  };
}

/**
 * Returns the observer's server ID. The ensemble's own servers have IDs up to 255. This one is far
 * higher, so it cannot be mistaken for a voting server's. It is stable across restarts, because
 * leaders keep metrics for each ID.
 */
function serverIdOf(id: bigint): bigint {
  return 0x4000_0000n | (id & 0x3fff_ffffn);
}

/** Parses the endpoints of an option into addresses. */
export function addressesOf(endpoints: readonly string[], tls: TlsSource): readonly Address[] {
  return endpoints.map(endpoint => addressOf(endpoint, tls));
}

function addressOf(endpoint: string, tls: TlsSource): Address {
  const url = new URL(endpoint.includes('://') ? endpoint : `http://${endpoint}`);
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    // URL omits a port that is the default of its scheme.
    port: Number(url.port || (url.protocol === 'https:' ? 443 : 80)),
    tls: url.protocol === 'https:' ? tls : undefined,
  };
}
