import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { utf8ToByteString } from '../../../base/model/bytes.ts';
import { retry } from '../../../base/util/retry.ts';
import { checkpointKey, readCheckpoint } from '../../../checkpoint/checkpoint.ts';
import { destinationCluster } from '../../../clusters/cluster.ts';
import { PrimaryStore } from '../../../clusters/primary/store.ts';
import type { Context } from '../../../config/context.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { type SourceAccess, verifyOwnPeerUrls } from '../../../learner/membership/source-access.ts';
import { checkDisk } from '../../../preflight/host.ts';
import type { Storage } from '../../../storage/data-dir/storage.ts';
import { checkDestinationPermissions, checkRequestLimits } from '../../preflight/destination.ts';
import { type LocalRehearsal, localRehearsal } from '../../rehearsal/local-record.ts';
import { withoutPromotion } from '../../rehearsal/take-back.ts';
import { refuseSharedLeases } from '../../writer/refuse-source.ts';
import { permitAcquire } from '../../writer/seeding/on-nonempty.ts';
import { convertCheckpoint, validateCheckpoint } from '../../writer/validate-checkpoint.ts';

interface ReadinessOptions {
  readonly source: SourceAccess;
  /** Cluster ID of the source. */
  readonly clusterId: bigint;
  /** undefined for a new data directory. */
  readonly storage: Storage | undefined;
  readonly signal: AbortSignal;
  readonly onRetry: (error: SyncerError) => void;
}

/**
 * Checks that replication can start before a new learner takes what is usually the source's only
 * learner slot. The disk must be writable, the peer port free and reachable, and the destination
 * must accept the writes. Waits for a destination that is unreachable or full.
 *
 * Throws DATA_DIR, a peer URL error, or an error that the writer would fail with at start-up, such
 * as DEST_NOT_EMPTY, DEST_PROMOTED, DEST_LIMITS or SAME_CLUSTER.
 */
export async function checkReadyToJoin(context: Context, options: ReadinessOptions): Promise<void> {
  const { config, logger } = context;
  const { source, storage, signal, onRetry } = options;
  if (storage === undefined) await checkDisk(config);
  await verifyOwnPeerUrls(context, source, signal);
  // Receiving must not depend on what a test has done to the standby.
  const rehearsal = await localRehearsal(config.dataDir).read();
  if (rehearsal !== undefined && !(await hasEnded(context, rehearsal, source.client))) return;
  using client = await destinationCluster(context).connect();
  await retry(() => checkDestination(context, client, options), {
    logger,
    signal,
    what: 'check the standby before adding a learner',
    onRetry,
  });
}

/** True if the source shows that the standby has become the primary since the rehearsal began. */
async function hasEnded(
  { config, logger }: Context,
  { standbyId, checkpoint }: LocalRehearsal,
  source: EtcdClient | undefined,
): Promise<boolean> {
  if (source === undefined) return false;
  const roles = { primary: standbyId, standby: checkpoint.clusterId };
  try {
    const record = await new PrimaryStore(source, config.checkpointPrefix, roles).read();
    const isReplaced = record?.primary === standbyId && record.isAtStandby === true;
    return isReplaced && record.epoch > checkpoint.stage.atMs;
  } catch (error) {
    logger.debug({ reason: errorText(error) }, "could not read the primary's primary record");
    return false;
  }
}

/**
 * Checks the destination without changing it. If it has no checkpoint, it has never received data
 * from this source, so permissions and limits are checked too. `permitAcquire` is called only to
 * throw if the destination already has keys that --on-nonempty does not allow.
 */
async function checkDestination(
  { config }: Context,
  client: EtcdClient,
  { clusterId, source, storage }: ReadinessOptions,
): Promise<void> {
  const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
  const { checkpoint: stored, answeredBy } = await readCheckpoint(client, key);
  // Validate what the writer will acquire: after any rehearsal, and converted from --source=watch.
  const acquired = stored?.stage.kind === 'rehearsing' ? withoutPromotion(stored) : stored;
  const checkpoint = convertCheckpoint(acquired, 'raft');
  const { confirmed = { index: 0, term: 0 }, checkpointIndex = 0 } = storage?.state ?? {};
  if (answeredBy === clusterId && source.client !== undefined)
    await refuseSharedLeases(client, source.client, clusterId);
  const history = storage?.history ?? (await config.dataDir.history.read()) ?? 0;
  validateCheckpoint(checkpoint, {
    source: 'raft',
    clusterId,
    confirmed,
    checkpointIndex,
    history,
  });
  await permitAcquire(checkpoint, { client, filter: keyFilterOf(config), clusterId }, config);
  if (checkpoint !== undefined) return;
  const findings = [
    await checkDestinationPermissions(config, client),
    ...(await checkRequestLimits(config, undefined, client)),
  ];
  for (const { state, code, text } of findings) {
    if (state === 'error' && code !== undefined) throw new SyncerError(code, text);
  }
}
