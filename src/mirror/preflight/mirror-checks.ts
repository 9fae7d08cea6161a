import { addAbortListener } from 'node:events';
import { collectFindings, type Finding, ok, unknown } from '../../base/errors/finding.ts';
import type { SourceIdentity } from '../../base/model/source-identity.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import { tlsFilesOf } from '../../config/load.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import { checkServerCertificates } from '../../preflight/certificate-expiry.ts';
import { checkClients } from '../../preflight/clients.ts';
import { hostPreflight } from '../../preflight/host.ts';
import { checkMembers } from '../../preflight/members.ts';
import { checkOneCluster } from '../../preflight/one-cluster.ts';
import type { SourcePreflightOptions } from '../../preflight/options.ts';
import { checkSkipCompaction } from '../../preflight/skip-compaction.ts';
import { serversOfDestination } from '../../server/status/probes/certificate-watch.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { Source } from '../source-api/source.ts';
import { checkPrefixes } from '../source-api/unmatched-prefixes.ts';
import {
  checkDestinationContents,
  checkDestinationHealth,
  checkDestinationLogin,
  checkDestinationPermissions,
  checkDestinationRevision,
  checkOtherSyncers,
  checkPasswords,
  checkRequestLimits,
} from './destination.ts';
import { checkDestinationQuota, QUOTA_CHECK } from './quota.ts';

/*
 * Preflight checks change nothing in either cluster, and yield each finding as soon as it is known.
 * They throw only CONFIG_FILE, CONFIG_INVALID and TLS_FILES. The checks for a particular source are
 * in that source's folder.
 */

export async function* mirrorPreflight(
  options: SourcePreflightOptions,
  { preflight, pathProbes }: Pick<Source, 'preflight' | 'pathProbes'>,
): AsyncGenerator<Finding> {
  const { config, logger, signal } = options;
  yield* hostPreflight(options, await pathProbes?.(options));
  const identity = yield* preflight(options);
  if (config.source !== 'zookeeper') yield* await checkOneCluster('source', options);
  yield* await checkOneCluster('dest', options);
  if (options.isStandalone) yield* await checkSkipCompaction(options);
  if (options.isStandalone && identity !== undefined) yield* await checkClients(options);
  const hasSourceEndpoints = config.sourceEndpoints.length > 0;
  using source = hasSourceEndpoints ? await sourceCluster(options).connect() : undefined;
  using destination = await destinationCluster(options).connect();
  using destTls = await TlsSource.open(tlsFilesOf('dest', config), logger);
  // Closing the clients fails the requests in flight immediately.
  using _ = addAbortListener(signal, () => {
    source?.close();
    destination.close();
  });
  // Skipped in `run`, which checks the prefixes against its local copy of the source instead.
  if (options.isStandalone && identity !== undefined && config.source !== 'zookeeper') {
    yield* await collectFindings('prefixes', () =>
      checkPrefixes(
        config,
        source === undefined
          ? 'reading keys needs --source-endpoints'
          : async prefix => (await countKeys(source, prefix)) > 0,
      ),
    );
  }
  if (!signal.aborted) yield* checkDestination(options, source, destination, destTls, identity);
}

async function* checkDestination(
  options: SourcePreflightOptions,
  source: EtcdClient | undefined,
  destination: EtcdClient,
  tls: TlsSource,
  identity: SourceIdentity | undefined,
): AsyncGenerator<Finding> {
  const { config, signal, isStandalone } = options;
  const urls = ownEndpoints('dest', config).map(url =>
    url.includes('://') ? url : `http://${url}`,
  );
  const members = await collectFindings('destination members', () =>
    checkMembers('destination', urls, tls, signal),
  );
  if (signal.aborted) return;
  const allFailed = members.every(({ state }) => state === 'error');
  // With --listen-client-http-urls, or behind a proxy, the port may serve only gRPC. That is all
  // that replication needs.
  const version = allFailed ? await versionByGrpc(destination) : undefined;
  if (version === undefined) yield* members;
  else yield ok('destination members', `${version}; the endpoint does not serve /version`);
  if (allFailed && version === undefined) {
    yield unknown('destination', 'remaining checks skipped: the standby is unreachable');
    return;
  }
  yield* await collectFindings('destination certificates', () =>
    checkServerCertificates('destination', serversOfDestination(config)),
  );
  yield* await collectFindings('destination health', () =>
    checkDestinationHealth(config, destination, identity),
  );
  yield* await collectFindings('destination rights', () =>
    checkDestinationPermissions(config, destination),
  );
  if (source !== undefined && identity !== undefined) {
    yield* await collectFindings('destination login', () => checkDestinationLogin(config, source));
    // The service reports each password as a held change instead.
    if (isStandalone) yield* await checkPasswords(config, source, destination);
  }
  // While the source is unreachable, its replicated keys must not be taken for another writer's.
  yield* await collectFindings('destination contents', async () =>
    checkDestinationContents(
      config,
      destination,
      identity?.clusterId ?? (await config.dataDir.clusterId()),
    ),
  );
  if (hasRevisions(config.source)) {
    yield* await collectFindings('revisions', () =>
      checkDestinationRevision(config, source, destination),
    );
  }
  const sourceId = identity?.clusterId;
  if (sourceId !== undefined) {
    yield* await collectFindings('other etcd-syncers', () =>
      checkOtherSyncers(config, source, destination, sourceId),
    );
  }
  // In the service's log, DEST_NOSPACE means that the alarm has been raised.
  if (isStandalone && source !== undefined && hasRevisions(config.source))
    yield* await collectFindings(QUOTA_CHECK, () => checkDestinationQuota(options, urls, tls));
  yield* await collectFindings('limits', () => checkRequestLimits(config, source, destination));
  if (config.source !== 'raft' && (!config.compactStandby || config.onNonempty === 'merge')) {
    const text = `--source=${config.source} does not replicate compactions, so the standby will fill up: start its members with --auto-compaction-retention or, if no other writer uses it, set --compact-standby`;
    yield { check: 'compaction', state: 'notice', text };
  }
}

/** Requests the version over gRPC. Returns undefined if that fails too. */
async function versionByGrpc(client: EtcdClient): Promise<string | undefined> {
  try {
    return (await client.status()).version;
  } catch {
    return undefined;
  }
}
