import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import {
  type Finding,
  failed,
  notice,
  ok,
  skipped,
  unknown,
  unread,
  warning,
} from '../../base/errors/finding.ts';
import { ROOT } from '../../base/model/auth.ts';
import { type ByteString, fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { SourceIdentity } from '../../base/model/source-identity.ts';
import { formatBytes, formatCount } from '../../base/util/units.ts';
import { checkpointKey, filterHash, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import {
  type ClusterCheckpoints,
  findLoop,
  isActive,
  isPromoted,
  pairReversedError,
  readClusterCheckpoints,
} from '../../checkpoint/upstream.ts';
import { findCopy } from '../../clusters/primary/destination-failover.ts';
import { OtherPairsReader } from '../../clusters/primary/other-pairs.ts';
import { type FilterConfig, keyFilterOf } from '../../config/key-filter.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { ProgramConfig } from '../../config/options/program.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isGrpcProxy } from '../../etcd/client/grpc-proxy.ts';
import { hasAuth } from '../../etcd/client/has-auth.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';
import { type Limit, maxRequestBytes, maxTxnOps } from '../../etcd/client/request-limits.ts';
import { faultIn, statusIfAllowed } from '../guards/destination-health.ts';
import { isFailback } from '../guards/refuse-reversed.ts';
import { compareRevisions, readRevisions } from '../guards/revisions.ts';
import { refuseSource } from '../writer/refuse-source.ts';
import { permitAcquire, REFUSE_NONEMPTY } from '../writer/seeding/on-nonempty.ts';
import { refusePromoted } from '../writer/validate-checkpoint.ts';

/**
 * Key suffix for the permission check. It is never written, because the transaction's condition is
 * always false.
 */
const NEVER_WRITTEN = '__etcd_syncer_preflight__' as ByteString;

/**
 * Checks that the destination has a leader, has no alarms, and is not the source.
 *
 * @param isLifted selects the alarms that the caller is going to lift
 */
export async function checkDestinationHealth(
  config: DestinationConfig,
  client: EtcdClient,
  source: SourceIdentity | undefined,
  isLifted: (alarm: string) => boolean = () => false,
): Promise<Finding> {
  const check = 'destination health';
  const status = await statusIfAllowed(client);
  const id = status?.header
    ? toId(status.header.cluster_id)
    : (await readHeader(client, utf8ToByteString(config.checkpointPrefix))).clusterId;
  if (source !== undefined) await refuseSource(client, id, source);
  if (status === undefined) {
    return skipped(check, `cluster ${id.toString(16)} reports its alarms to the root role only`);
  }
  const alarms = (status.errors ?? []).filter(alarm => !isLifted(alarm));
  const fault = faultIn({ leader: status.leader, errors: alarms });
  if (fault !== undefined) return failed(check, fault.code, fault.message);
  if (alarms.length > 0) return warning(check, 'DEST_REFUSED', alarms.join(', '));
  return ok(check, `cluster ${id.toString(16)}, no alarms`);
}

/** Checks write permission for each prefix, and changes nothing. */
export async function checkDestinationPermissions(
  config: FilterConfig & DestinationConfig,
  client: EtcdClient,
): Promise<Finding> {
  const check = 'destination rights';
  const prefixes = [
    ...keyFilterOf(config).destinationPrefixes,
    utf8ToByteString(config.checkpointPrefix),
  ];
  const keys = [...new Set(prefixes.map(prefix => `${prefix}${NEVER_WRITTEN}` as ByteString))];
  await client.testPuts(keys.map(fromByteString));
  const limitations = (await client.mayCompact())
    ? []
    : [
        'the standby cannot be compacted, so its database will grow',
        'promote refuses --bump-revision',
      ];
  const user = client.user ?? 'the destination user';
  if (client.user !== undefined) {
    if (!(await client.isAuthEnabled())) return ok(check, 'auth is off');
    const roles = await client.userRoles(utf8ToByteString(client.user));
    if (config.auth !== 'skip' && roles?.includes(ROOT) !== true) {
      limitations.push('users and roles cannot be replicated (--auth=skip turns that off)');
    }
  }
  if (limitations.length === 0 && client.user !== undefined && !(await renewsLeases(client))) {
    const text = `${client.endpoint} does not renew leases, which is typical of a grpc-proxy with auth enabled: list the members themselves in --dest-endpoints`;
    return warning(check, 'DEST_LEASES_END', text);
  }
  if (limitations.length === 0) return ok(check, `${user} has the required write permissions`);
  const text = `${user} can write, but lacks the root role: ${limitations.join('; ')}`;
  return warning(check, 'DEST_PERMISSION', text);
}

/** Only a warning, because `run` holds the keys back itself, and an open pair must still start. */
export async function checkDestinationLogin(
  { auth, destUser }: FilterConfig & DestinationConfig,
  source: EtcdClient,
): Promise<readonly Finding[]> {
  if (auth === 'skip' || destUser !== undefined) return [];
  const check = 'destination login';
  try {
    if (!(await hasAuth(source))) return [];
  } catch (error) {
    return [unread(check, 'cannot tell whether the primary has auth enabled', error)];
  }
  const text =
    'the primary has auth enabled, so keys wait until the standby has it too: set --dest-user and --dest-password-file for the login that enables it there';
  return [warning(check, 'AUTH_HELD', text)];
}

/** Only a notice, because the operator may have set the passwords at the standby already. */
export async function checkPasswords(
  { auth }: FilterConfig,
  source: EtcdClient,
  destination: EtcdClient,
): Promise<readonly Finding[]> {
  if (auth === 'skip') return [];
  try {
    // Only later versions deny a user the status.
    if ((await statusIfAllowed(destination)) === undefined) return [];
    if ((await destination.supports('password-hash')) || !(await hasAuth(source))) return [];
  } catch (error) {
    return [unread('passwords', 'cannot tell whether they can be copied', error)];
  }
  const text =
    'passwords cannot be copied to etcd 3.4, so set the password of each user at the standby, including root: `etcd-syncer auth held` lists them';
  return [notice('passwords', 'AUTH_PASSWORD_UNKNOWN', text)];
}

/**
 * Checks the data that `run` would find at the destination, including the checkpoint. Throws
 * DEST_PROMOTED if the destination was promoted, and DEST_CHECKPOINT_FORMAT if the checkpoint is
 * unreadable.
 */
export async function checkDestinationContents(
  config: FilterConfig & DestinationConfig & ProgramConfig,
  client: EtcdClient,
  sourceId: bigint | undefined,
): Promise<Finding> {
  const check = 'destination contents';
  const checkpoint =
    sourceId === undefined ? undefined : await findCheckpoint(config, client, sourceId);
  if (checkpoint && isPromoted(checkpoint)) {
    if (!config.afterPromote) refusePromoted(checkpoint);
    const text = 'the standby has been promoted: nothing is replicated until a failback';
    return warning(check, 'DEST_PROMOTED', text);
  }
  if (checkpoint?.diverged !== undefined) {
    return failed(check, 'SOURCE_HISTORY_DIVERGED', checkpoint.diverged);
  }
  const target = { client, filter: keyFilterOf(config), clusterId: sourceId ?? 0n };
  try {
    // Without the source's ID, the pair's own checkpoint would pass for another source's.
    if (sourceId !== undefined) await permitAcquire(checkpoint, target, config);
    await permitAcquire(checkpoint, target, REFUSE_NONEMPTY);
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    if (error.code === 'DEST_CHECKPOINT_FOREIGN') return failed(check, error.code, error.message);
    if (error.code !== 'DEST_NOT_EMPTY') throw error;
    const { onNonempty } = config;
    if (onNonempty === 'refuse') return failed(check, error.code, error.message);
    const what =
      onNonempty === 'merge'
        ? 'existing keys will be kept'
        : 'keys that the primary lacks will be deleted';
    return warning(check, error.code, `${error.message}; --on-nonempty=${onNonempty}: ${what}`);
  }
  if (checkpoint?.policy.keepsForeign === true && config.onNonempty === 'prune') {
    const text =
      "the primary's keys were merged with other writers' keys; --on-nonempty=prune will delete those keys";
    return warning(check, 'DEST_NOT_EMPTY', text);
  }
  return checkpoint === undefined
    ? ok(check, 'no keys under the destination prefixes')
    : ok(check, `has a checkpoint of this primary at index ${formatCount(checkpoint.index)}`);
}

/** At a cluster that has taken over from the destination, `run` starts from the checkpoint's copy. */
async function findCheckpoint(
  config: DestinationConfig & FilterConfig,
  client: EtcdClient,
  sourceId: bigint,
): Promise<Checkpoint | undefined> {
  const { checkpointPrefix } = config;
  const key = checkpointKey(utf8ToByteString(checkpointPrefix), sourceId);
  const { checkpoint } = await readCheckpoint(client, key);
  if (checkpoint !== undefined) return checkpoint;
  const pairs = await new OtherPairsReader(checkpointPrefix).read(client, [sourceId]);
  return findCopy(pairs, { sourceId, filter: filterHash(keyFilterOf(config)) })?.checkpoint;
}

/**
 * Checks that the destination's revision is high enough for clients that hold revisions of the
 * source.
 */
export async function checkDestinationRevision(
  config: FilterConfig & DestinationConfig,
  source: EtcdClient | undefined,
  client: EtcdClient,
): Promise<Finding> {
  const check = 'revisions';
  if (source === undefined)
    return skipped(check, "reading the primary's revision needs --source-endpoints");
  const revisions = await readRevisions(config, source, client);
  if (!revisions.isSourceCurrent) return unknown(check, "the primary's revision is not available");
  const { state, text } = compareRevisions(revisions.source, revisions.destination);
  return state === 'high' ? ok(check, text) : notice(check, 'DEST_REVISION_LOW', text);
}

/** Checks the configured request limits, and the source's, against those of the destination. */
export async function checkRequestLimits(
  config: DestinationConfig,
  source: EtcdClient | undefined,
  destination: EtcdClient,
): Promise<readonly Finding[]> {
  const ops = opsFinding(config, await maxTxnOps(destination));
  const bytes = await maxRequestBytes(destination);
  if (bytes === undefined) return [ops, unmeasured('standby')];
  const sourceLimit = source && (await maxRequestBytes(source));
  const finding = bytesFinding(config, bytes, sourceLimit);
  if (source === undefined || finding.state !== 'ok') return [ops, finding];
  if (sourceLimit === undefined) return [ops, unmeasured('primary')];
  const viaProxy = `${finding.text} through its proxy, but its members may accept more`;
  return [ops, (await isGrpcProxy(source)) ? skipped(BYTES_CHECK, viaProxy) : finding];
}

const BYTES_CHECK = 'limit of bytes';

function unmeasured(role: 'primary' | 'standby'): Finding {
  const text = `could not measure the ${role}'s limit: a large test request timed out, as it does on a slow link`;
  return unknown(BYTES_CHECK, text);
}

function opsFinding(
  { maxTxnOps: configured }: DestinationConfig,
  destinationLimit: Limit,
): Finding {
  const check = 'limit of operations';
  const text = `--max-txn-ops is ${configured}, the standby accepts ${formatLimit(destinationLimit, formatCount)}`;
  return configured > destinationLimit.value && destinationLimit.isExact
    ? failed(check, 'DEST_LIMITS', text)
    : ok(check, text);
}

function bytesFinding(
  { maxRequestBytes: configured }: DestinationConfig,
  destinationLimit: Limit,
  sourceLimit: Limit | undefined,
): Finding {
  const check = BYTES_CHECK;
  const source =
    sourceLimit === undefined
      ? ''
      : `, the primary accepts ${formatLimit(sourceLimit, formatBytes)}`;
  const text = `--max-request-bytes is ${formatBytes(configured)}, the standby accepts ${formatLimit(destinationLimit, formatBytes)}${source}`;
  if (configured > destinationLimit.value && destinationLimit.isExact)
    return failed(check, 'DEST_LIMITS', text);
  if (destinationLimit.isExact && (sourceLimit?.value ?? 0) > destinationLimit.value) {
    return warning(check, 'LIMITS_DIFFER', text);
  }
  return ok(check, text);
}

function formatLimit({ value, isExact }: Limit, format: (value: number) => string): string {
  return isExact ? format(value) : `${format(value)} or more`;
}

/**
 * Must be below 5 s. After that, `etcd grpc-proxy` answers even a keepalive that the members
 * rejected.
 */
const KEEPALIVE_TIMEOUT_MS = 4_000;
/** An ID that no lease has, so that the trial keepalive renews nothing. */
const NO_LEASE = 0x7e7c_d57a_6e5b_1001n;

/** Returns true if keepalives reach the members. Throws if the client cannot log in. */
async function renewsLeases(client: Pick<EtcdClient, 'keepAlive'>): Promise<boolean> {
  const stream = await client.keepAlive();
  let timer: NodeJS.Timeout | undefined;
  try {
    return await new Promise<boolean>(resolve => {
      timer = setTimeout(() => resolve(false), KEEPALIVE_TIMEOUT_MS);
      stream.on('data', () => resolve(true));
      stream.on('error', () => resolve(false));
      stream.on('end', () => resolve(false));
      stream.write(NO_LEASE);
    });
  } finally {
    clearTimeout(timer);
    stream.cancel();
  }
}

type Reader = Pick<EtcdClient, 'range'>;

const OTHER_SYNCERS_CHECK = 'other etcd-syncers';

/**
 * Checks for other etcd-syncers that write to the destination, or that replicate from the
 * destination to the source. Each is recognized by the checkpoint key that it keeps in the cluster
 * it writes to.
 */
export async function checkOtherSyncers(
  { checkpointPrefix, destIsClone }: Pick<DestinationConfig, 'checkpointPrefix' | 'destIsClone'>,
  source: Reader | undefined,
  destination: Reader,
  sourceId: bigint,
): Promise<readonly Finding[]> {
  const atDestination = await readClusterCheckpoints(destination, checkpointPrefix);
  const others = atDestination.checkpoints.filter(
    checkpoint => checkpoint.clusterId !== sourceId && isActive(checkpoint),
  );
  const ids = others.map(({ clusterId }) => clusterId.toString(16));
  const shared =
    others.length === 0
      ? ok(OTHER_SYNCERS_CHECK, 'none with this --checkpoint-prefix')
      : warning(
          OTHER_SYNCERS_CHECK,
          'DEST_SHARED',
          `cluster ${ids.join(', ')} is also replicated to this standby`,
        );
  if (source === undefined || destIsClone) return [shared];
  const atSource = await checkpointsIfAllowed(source, checkpointPrefix);
  if (atSource === undefined) {
    const text = `cannot check for replication in the opposite direction: the source user may not read ${JSON.stringify(checkpointPrefix)}`;
    return [shared, skipped(OTHER_SYNCERS_CHECK, text)];
  }
  const found = findLoop(atSource.checkpoints, atDestination.clusterId);
  if (found === undefined || isFailback(atSource, atDestination)) return [shared];
  const { code, message } = pairReversedError(found, atDestination.clusterId, checkpointPrefix);
  return [failed(OTHER_SYNCERS_CHECK, code, message)];
}

/**
 * Reads the checkpoints stored in the source. Returns undefined if the source user may not read the
 * prefix. Replication itself does not need that permission.
 */
async function checkpointsIfAllowed(
  source: Reader,
  prefix: string,
): Promise<ClusterCheckpoints | undefined> {
  try {
    return await readClusterCheckpoints(source, prefix);
  } catch (error) {
    const { code } = toSyncerError(error);
    if (isSourceAccessDenied(code)) return undefined;
    throw error;
  }
}
