import { toSyncerError } from '../base/errors/errors.ts';
import {
  collectFindings,
  type Finding,
  failed,
  notice,
  ok,
  skipped,
  warning,
} from '../base/errors/finding.ts';
import type { ByteString } from '../base/model/bytes.ts';
import type { SourceIdentity } from '../base/model/source-identity.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isGrpcProxy } from '../etcd/client/grpc-proxy.ts';
import { toNumber } from '../etcd/client/int64.ts';
import { leaseIds } from '../etcd/client/leases.ts';
import { countKeys } from '../etcd/client/prefix.ts';
import { checkServerCertificates } from '../preflight/certificate-expiry.ts';
import { checkSizing } from '../preflight/host.ts';
import { checkV2Keys } from '../preflight/members.ts';
import type { SourcePreflightOptions } from '../preflight/options.ts';
import { DISK_SPACE_CHECK } from '../preflight/sizing.ts';
import { serversOfSource } from '../server/status/probes/certificate-watch.ts';
import { identifyByClientUrls } from './identify.ts';
import { watchBugsOf } from './watch-bugs.ts';

/**
 * Checks that the source answers at its client URLs, and reports what a watch cannot replicate.
 * Failed checks become findings.
 */
export async function* watchPreflight(
  options: SourcePreflightOptions,
): AsyncGenerator<Finding, SourceIdentity | undefined> {
  const { config, logger, signal } = options;
  let identity: SourceIdentity | undefined;
  yield* await collectFindings('source', async () => {
    identity = await identifyByClientUrls(options);
    return ok('source', `cluster ${identity.clusterId.toString(16)} answers at its client URLs`);
  });
  if (identity === undefined || signal.aborted) return undefined;
  using client = await sourceCluster(options).connect();
  yield* await collectFindings('source keys', () => checkKeyAccess(options, client));
  yield* await collectFindings('source leases', () => checkLeaseAccess(client));
  yield* await collectFindings('source users', () => checkUserAccess(options, client));
  yield* await collectFindings('source release', () => checkVersion(client));
  yield* await collectFindings('source proxy', () => checkProxy(options, client));
  if (config.source === 'watch')
    yield* await collectFindings(DISK_SPACE_CHECK, () => checkSpace(options, client));
  yield* await collectFindings('source certificates', () =>
    checkServerCertificates('source', serversOfSource(config, [])),
  );
  yield* await collectFindings('source v2 API', () => checkV2Keys(config, logger, signal));
  return identity;
}

/**
 * For the preflight of --source=raft: summarizes in one finding whether --source=watch could
 * replace the learner, and with which limitations. In the check's name, "seat" means the learner.
 */
export async function checkWatchAlternative(options: SourcePreflightOptions): Promise<Finding> {
  const check = 'without a seat';
  const limitations = ['remaining lease TTLs are not available'];
  for await (const { state, code, text } of watchPreflight(options)) {
    if (state === 'error') return skipped(check, `--source=watch would not work now: ${text}`);
    if (state === 'notice' || code === 'SOURCE_GRPC_PROXY') limitations.push(text);
  }
  return ok(check, `--source=watch would work: ${limitations.join('; ')}`);
}

async function checkKeyAccess(
  { config }: SourcePreflightOptions,
  client: EtcdClient,
): Promise<Finding> {
  const check = 'source keys';
  for (const prefix of keyFilterOf(config).sourcePrefixes) {
    try {
      await countKeys(client, prefix);
    } catch (error) {
      const { code } = toSyncerError(error);
      if (code !== 'SOURCE_PERMISSION') throw error;
      const name = prefix === '' ? 'all keys' : `the keys under ${JSON.stringify(prefix)}`;
      const text = `the source user may not read ${name}: choose other keys with --prefix, or use --prefix=auto`;
      return failed(check, code, text);
    }
  }
  return ok(check, 'the source user may read all replicated keys');
}

async function checkLeaseAccess(client: EtcdClient): Promise<Finding> {
  const check = 'source leases';
  const isAllowed = await isPermitted(() => leaseIds(client));
  return isAllowed
    ? ok(check, 'all leases can be listed')
    : notice(
        check,
        'SOURCE_PERMISSION',
        'the source user may not list leases, so leases without keys are not replicated',
      );
}

async function checkUserAccess(
  { config }: SourcePreflightOptions,
  client: EtcdClient,
): Promise<Finding> {
  const check = 'source users';
  const isAllowed = await isPermitted(() => client.userNames());
  if (!isAllowed && config.source === 'watch' && config.historyRetention > 0) {
    const text =
      'a history or an archive begins with a snapshot of the primary: grant the source user the root role';
    return failed(check, 'SOURCE_PERMISSION', text);
  }
  return isAllowed
    ? ok(check, 'users and roles can be read')
    : notice(
        check,
        'SOURCE_PERMISSION',
        'reading users and roles requires the root role, so they are not replicated',
      );
}

async function checkVersion(client: EtcdClient): Promise<Finding> {
  const check = 'source release';
  let version: string | undefined;
  const isAllowed = await isPermitted(async () => {
    ({ version } = await client.status());
  });
  if (!isAllowed) return skipped(check, 'the primary reports its version to the root role only');
  if (!watchBugsOf(version).losesEvents)
    return ok(check, 'this etcd version is not known to lose watch events');
  const text = `etcd ${version} can lose watch events during a compaction: etcd-syncer detects this and reads all keys again`;
  return notice(check, 'SOURCE_EVENTS_LOST', text);
}

async function checkProxy(
  { config }: SourcePreflightOptions,
  client: EtcdClient,
): Promise<Finding> {
  const check = 'source proxy';
  if (!(await isGrpcProxy(client))) return ok(check, 'no `etcd grpc-proxy` detected');
  if (keyFilterOf(config).sourcePrefixes.includes('' as ByteString)) {
    return ok(
      check,
      'connected through `etcd grpc-proxy`, which is fine when all keys are watched',
    );
  }
  const text = `${client.endpoint} is \`etcd grpc-proxy\`, which does not answer progress requests: idle prefixes are polled instead, which adds lag and load`;
  return warning(check, 'SOURCE_GRPC_PROXY', text);
}

async function checkSpace(
  { config }: SourcePreflightOptions,
  client: EtcdClient,
): Promise<readonly Finding[]> {
  let databaseBytes: number | undefined;
  // Only the watched keys are stored, and etcd does not report the size of a prefix.
  if (keyFilterOf(config).sourcePrefixes.includes('' as ByteString))
    await isPermitted(async () => {
      databaseBytes = toNumber((await client.status()).dbSize);
    });
  return await checkSizing(config, { databaseBytes, writeRate: undefined });
}

/** Returns false when the call is denied for lack of permission. Other errors are rethrown. */
async function isPermitted(call: () => Promise<unknown>): Promise<boolean> {
  try {
    await call();
    return true;
  } catch (error) {
    if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
    return false;
  }
}
