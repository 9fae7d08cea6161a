import { type Finding, look, ok, unknown } from '../../base/errors/finding.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { tlsFilesOf } from '../../config/load.ts';
import { openSourceClient } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import { serversOfDestination } from '../../server/status/certificate-watch.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { LookAtSourceOptions, Source } from '../source/source.ts';
import { checkPrefixes } from '../source/unmatched-prefixes.ts';
import type { SourceIdentity } from '../writer/refuse-source.ts';
import { lookAtOwnEnds, lookAtServerEnds } from './certificate-expiry.ts';
import {
  lookAtContents,
  lookAtDestRights,
  lookAtHealth,
  lookAtLimits,
  lookAtOtherPairs,
  lookAtRevisions,
} from './destination.ts';
import { lookAtDisk, lookAtHttpPort, lookAtOperators } from './local.ts';
import { lookAtMembers } from './members.ts';

/*
 * Preflight checks change nothing in either cluster, and yield each finding as soon as it is known.
 * They throw only CONFIG_FILE, CONFIG_INVALID and TLS_FILES. The checks for a particular source are
 * in that source's folder.
 */

/** Checks this host, in any mode. */
export async function* hostPreflight(options: LookAtSourceOptions): AsyncGenerator<Finding> {
  const { config } = options;
  yield* await look('disk', () => lookAtDisk(config));
  yield* lookAtOperators(config);
  // `run` already holds the port when it runs these checks.
  if (options.withInbound) yield* await look('http port', () => lookAtHttpPort(config));
  yield* await look('local certificates', () => lookAtOwnEnds(config));
}

export async function* mirrorPreflight(
  options: LookAtSourceOptions,
  { preflight }: Pick<Source, 'preflight'>,
): AsyncGenerator<Finding> {
  const { config, logger, signal } = options;
  yield* hostPreflight(options);
  const identity = yield* preflight(options);
  const isReachable = config.sourceEndpoints.length > 0;
  const source = isReachable ? await openSourceClient(options) : undefined;
  const destination = await openDestinationClient(options);
  const destTls = await TlsSource.open(tlsFilesOf('dest', config), logger);
  const close = (): void => {
    source?.close();
    destination.close();
    destTls.close();
  };
  // Closing the clients fails the requests in flight immediately.
  signal.addEventListener('abort', close);
  try {
    // `run` checks the prefixes against its local copy of the source instead.
    if (options.withInbound && identity !== undefined && config.source !== 'zookeeper') {
      yield* await look('prefixes', () =>
        checkPrefixes(
          config,
          source === undefined
            ? 'reading keys needs --source-endpoints'
            : async prefix => (await countKeys(source, prefix)) > 0,
        ),
      );
    }
    if (!signal.aborted) yield* lookAtDestination(options, source, destination, destTls, identity);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

async function* lookAtDestination(
  { config, signal }: LookAtSourceOptions,
  source: EtcdClient | undefined,
  destination: EtcdClient,
  tls: TlsSource,
  identity: SourceIdentity | undefined,
): AsyncGenerator<Finding> {
  const urls = config.destEndpoints.map(url => (url.includes('://') ? url : `http://${url}`));
  const members = await look('destination members', () =>
    lookAtMembers('destination', urls, tls, signal),
  );
  if (signal.aborted) return;
  const isSilent = members.every(({ state }) => state === 'error');
  // With --listen-client-http-urls, or behind a proxy, the port may serve only gRPC. That is all
  // that replication needs.
  const version = isSilent ? await versionByGrpc(destination) : undefined;
  if (version === undefined) yield* members;
  else yield ok('destination members', `${version}; the endpoint does not serve /version`);
  if (isSilent && version === undefined) {
    yield unknown('destination', 'remaining checks skipped: the destination is unreachable');
    return;
  }
  yield* await look('destination certificates', () =>
    lookAtServerEnds('destination', serversOfDestination(config)),
  );
  yield* await look('destination health', () => lookAtHealth(config, destination, identity));
  yield* await look('destination rights', () => lookAtDestRights(config, destination));
  yield* await look('destination contents', () =>
    lookAtContents(config, destination, identity?.clusterId),
  );
  if (hasRevisions(config.source)) {
    yield* await look('revisions', () => lookAtRevisions(config, source, destination));
  }
  const sourceId = identity?.clusterId;
  if (sourceId !== undefined) {
    yield* await look('other etcd-syncers', () =>
      lookAtOtherPairs(config, source, destination, sourceId),
    );
  }
  yield* await look('limits', () => lookAtLimits(config, source, destination));
}

/** Requests the version over gRPC. Returns undefined if that fails too. */
async function versionByGrpc(destination: EtcdClient): Promise<string | undefined> {
  try {
    return (await destination.status()).version;
  } catch {
    return undefined;
  }
}
