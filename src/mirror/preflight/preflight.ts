import { type Finding, look, ok, unknown } from '../../base/errors/finding.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { tlsFilesOf } from '../../config/load.ts';
import { openSourceClient } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import { lookAtStandby } from '../../replica/preflight.ts';
import { serversOfDestination } from '../../server/status/certificate-watch.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { LookAtSource, LookAtSourceOptions } from '../source/source.ts';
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
import { lookAtDisk, lookAtEnvironment, lookAtHttpPort, lookAtOperators } from './local.ts';
import { lookAtMembers } from './members.ts';

/*
 * Room `preflight`: checks all that a start depends on, and changes nothing. Checks for one kind of source are in a
 * folder of that name.
 */

interface PreflightOptions extends LookAtSourceOptions {
  readonly lookAtSource: LookAtSource;
}

/**
 * Looks at everything that a start depends on, in order, and changes nothing on either side. Each finding is handed
 * over as soon as it is there. Errors: CONFIG_FILE, CONFIG_INVALID and TLS_FILES alone; all others are findings.
 */
export async function* preflight(options: PreflightOptions): AsyncGenerator<Finding> {
  const { config, environment, logger, signal } = options;
  yield* lookAtEnvironment(environment);
  yield* await look('disk', () => lookAtDisk(config));
  yield* lookAtOperators(config);
  // `run` already holds the port when it runs these checks.
  if (options.withInbound) yield* await look('http port', () => lookAtHttpPort(config));
  yield* await look('our certificates', () => lookAtOwnEnds(config));
  const identity = yield* options.lookAtSource(options);
  if (config.mode === 'replica') {
    yield* lookAtStandby(options, identity);
    return;
  }
  const isReachable = config.sourceEndpoints.length > 0;
  const source = isReachable ? await openSourceClient(config, environment, logger) : undefined;
  const destination = await openDestinationClient(config, environment, logger);
  const destTls = await TlsSource.open(tlsFilesOf('dest', config), logger);
  const close = (): void => {
    source?.close();
    destination.close();
    destTls.close();
  };
  // Closing the clients makes requests under way fail at once.
  signal.addEventListener('abort', close);
  try {
    // `run` checks the prefixes against its own copy of the source.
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
  { config, signal }: PreflightOptions,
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
  // With --listen-client-http-urls, or behind a proxy, the port may serve gRPC alone, and that is all we need of it.
  const version = isSilent ? await versionByGrpc(destination) : undefined;
  if (version === undefined) yield* members;
  else yield ok('destination members', `${version}; /version is not served there`);
  if (isSilent && version === undefined) {
    yield unknown('destination', 'the rest of it: it does not answer');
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

/** Asks for the version over gRPC; undefined = the destination does not answer that either. */
async function versionByGrpc(destination: EtcdClient): Promise<string | undefined> {
  try {
    return (await destination.status()).version;
  } catch {
    return undefined;
  }
}
