import { randomBytes } from 'node:crypto';
import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, utf8ToByteString } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import {
  checkpointKey,
  type ExistingCheckpoint,
  filterHash,
  readCheckpoint,
  readCheckpoints,
  tryDecodeCheckpoint,
} from '../../checkpoint/checkpoint.ts';
import { withSeedingProgress } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isPromoted } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { sameClusterError } from '../../clusters/messages.ts';
import { type Objection, type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import { type CheckpointChange, replaceCheckpoints } from '../../clusters/overwrite/transition.ts';
import type { Roles } from '../../clusters/primary/record.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { configuredSide } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { requireEndpoints } from '../../config/required.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { hasKeysUnder } from '../../etcd/client/prefix.ts';
import type { IdentifySource } from '../../server/find-cluster-id.ts';
import type { ResyncReport, ResyncRequest } from '../../server/operations/api.ts';
import { StepRunner } from '../../server/operations/step-runner.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import { forgetLastError } from '../../storage/data-dir/last-error.ts';
import { encodeLeftovers, LeftoverStore, leftoverKey } from '../audit/leftover-record.ts';
import { inCurrentDirection } from '../failback/reverse-options.ts';
import { LastCheckpoint } from '../guards/last-checkpoint.ts';
import { hashesOf } from '../guards/latest-failback.ts';
import { localRehearsal } from '../rehearsal/local-record.ts';
import { findRehearsalCause, permitAcquire, policyUnder } from '../writer/seeding/on-nonempty.ts';
import { startOfFullComparison } from '../writer/validate-checkpoint.ts';
import { planResync, type ResyncPlan } from './plan-resync.ts';

/**
 * Replacing the checkpoint races with a running etcd-syncer, which keeps updating it until it sees
 * the replacement.
 */
const ATTEMPTS = 20;
const KEEPS_CHANGING = 'the checkpoint changed during every attempt to replace it: try again';

interface ResyncOptions extends Context, ResyncRequest {}

interface PlannedResync {
  readonly report: ResyncReport;
  /** Absent if a resync is pending. Returns false, and changes nothing, if the plan is outdated. */
  readonly replace?: () => Promise<boolean>;
}

/**
 * Implements `resync`, for a source whose past has changed, as after a restore from a backup. It
 * only replaces the checkpoint. The new checkpoint makes a running etcd-syncer, or the next one to
 * start, discard its data directory and compare the whole destination with the source's current
 * data. That one transaction is also the operation's only record.
 *
 * Throws SAME_CLUSTER, DEST_NOT_EMPTY, or a refusal from `planResync`.
 */
export async function resync(
  configured: Context,
  identify: IdentifySource,
  request: ResyncRequest,
): Promise<ResyncReport> {
  const config = await inCurrentDirection(configured.config);
  const options = { ...configured, ...request, config };
  requireEndpoints('dest', config);
  await sourceCluster(options).requireOneCluster({ isNew: false });
  const { clusterId } = await identify(options);
  const hasSourceEndpoints = config.sourceEndpoints.length > 0;
  using source = hasSourceEndpoints ? await sourceCluster(options).connect() : undefined;
  using client = await destinationCluster(options).connect();

  let planned: PlannedResync | undefined;
  const plan = async (): Promise<void> => {
    planned = await planOnce(options, source, client, clusterId);
  };
  const replace = async (): Promise<undefined> => {
    for (let attempt = 1; (await planned?.replace?.()) === false; attempt += 1) {
      if (attempt === ATTEMPTS) throw new SyncerError('DEST_UNREACHABLE', KEEPS_CHANGING);
      await plan();
    }
    await forgetLastError(config.dataDir, options.logger);
  };
  const runner = new StepRunner({
    reversibleSteps: [{ name: 'planning', run: plan }],
    finalSteps: request.dryRun ? [] : [{ name: 'replacing', run: replace }],
  });
  // The steps are short, and an exit between them leaves nothing unfinished, so nothing halts them.
  if ((await runner.run(new AbortController().signal)) === 'rolled-back') throw runner.failure;
  return required(planned, 'the plan').report;
}

async function planOnce(
  options: ResyncOptions,
  source: EtcdClient | undefined,
  client: EtcdClient,
  clusterId: bigint,
): Promise<PlannedResync> {
  const { config, dryRun, isForced } = options;
  const prefix = utf8ToByteString(config.checkpointPrefix);
  const key = checkpointKey(prefix, clusterId);
  // This throws on an unreadable checkpoint. An operator may have overwritten it on purpose to lock
  // out every etcd-syncer, and a resync must not undo that.
  const atDestination = await readCheckpoint(client, key);
  const sourceRevision = await readSourceRevision(
    source,
    key,
    atDestination.checkpoint,
    atDestination.answeredBy === clusterId,
  );
  const isNamed = namesDestination(options, atDestination.answeredBy);
  const found = await readCheckpoints(client, prefix);
  // The old primary may have been rebuilt under a new ID since its standby was promoted.
  const recordedId = (await config.dataDir.clusterId()) ?? clusterId;
  const wasPromoted = isPromoted(await new LastCheckpoint(options).read(recordedId));
  const plan = planResync({
    clusterId,
    sourceRevision,
    found,
    filter: filterHash(keyFilterOf(config)),
    recordedDivergence: (await readDivergence(config.dataDir))?.message,
    hasOtherSource: recordedId !== clusterId,
    hasBacklog: await localRehearsal(config.dataDir)
      .read()
      .then(Boolean, () => true),
    wasPromoted,
    isForced,
    isNamed,
    nowMs: Date.now(),
  });
  const report = {
    cluster_id: clusterId.toString(16),
    source_revision: sourceRevision,
    reason: plan.reason,
    standby: plan.before && {
      cluster_id: plan.before.clusterId.toString(16),
      revision: plan.before.revision,
      awaits_comparison: plan.before.index === 0,
    },
    dry_run: dryRun,
    asked_before: plan.next === undefined,
  };
  if (plan.next === undefined) return { report };
  const isFollowing = plan.before !== undefined;
  const roles = { primary: atDestination.answeredBy, standby: clusterId };
  const isPrimary =
    !isFollowing && (wasPromoted || (await isNamedPrimary(config, roles, client, source)));
  const refusal = ({ reason }: Objection): SyncerError => {
    const id = atDestination.answeredBy.toString(16);
    const text = `${reason}. If clients use it, run \`etcd-syncer failback\`. If they have moved away, \`etcd-syncer resync --force --cluster-id=${id}\` saves and overwrites its keys`;
    return new SyncerError('DEST_PROMOTED', text);
  };
  const permit = requirePermit(
    { kind: 'resync', isFollowing, isPrimary, isNamed },
    refusal,
    isForced,
  );
  if (plan.before?.clusterId !== clusterId)
    await sourceCluster(options).requireOneCluster({ isNew: true });
  if (!isFollowing) await refuseOtherDestination(options, client, atDestination.answeredBy);
  const next = isFollowing
    ? plan.next
    : await applyNonemptyPolicy(plan.next, config, client, atDestination.answeredBy, isNamed);
  const replace = () => startNewHistory(permit, client, prefix, found, { ...plan, next });
  return { report, replace };
}

/** Throws CONFIG_INVALID if --cluster-id names another cluster. */
function namesDestination({ destinationId }: ResyncOptions, answeredBy: bigint): boolean {
  if (destinationId === undefined) return false;
  if (destinationId === answeredBy) return true;
  const text = `--cluster-id is ${destinationId.toString(16)}, but the destination is cluster ${answeredBy.toString(16)}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** Returns false, and changes nothing, if a checkpoint has changed since it was found. */
async function startNewHistory(
  permit: Permit<'resync'>,
  client: EtcdClient,
  prefix: ByteString,
  found: readonly ExistingCheckpoint[],
  { before, next }: Pick<ResyncPlan, 'before'> & { readonly next: Omit<Checkpoint, 'writer'> },
): Promise<boolean> {
  const { clusterId } = next;
  const key = checkpointKey(prefix, clusterId);
  const writer = randomBytes(8).toString('hex');
  const first = { key, before: foundOf(found, clusterId), after: { ...next, writer } };
  const companion = before && (await carryLeftovers(client, prefix, before, first));
  const changes: CheckpointChange[] = [{ ...first, companion }];
  if (before !== undefined && before.clusterId !== clusterId) {
    // The source has a new cluster ID. `successor` stops any process that still follows the old
    // one.
    changes.push({
      key: checkpointKey(prefix, before.clusterId),
      before: foundOf(found, before.clusterId),
      after: { ...before, successor: clusterId, writer },
    });
  }
  return await replaceCheckpoints(client, changes, permit);
}

/**
 * The comparison keeps what a rehearsal's test has left among other clients' data. The record of
 * that belongs to one history, so this returns it for the new one, if there is a record.
 */
async function carryLeftovers(
  client: EtcdClient,
  prefix: ByteString,
  former: Checkpoint,
  { key, before, after }: CheckpointChange,
): Promise<CheckpointChange['companion']> {
  const store = new LeftoverStore(client, checkpointKey(prefix, former.clusterId));
  const record = await store.read(former.policy.history);
  if (record === undefined) return undefined;
  const version = record.version === 0 ? 0 : before.version + 1;
  const value = encodeLeftovers({ ...record, history: after.policy.history, version });
  return { key: leftoverKey(key), value };
}

/** An --on-nonempty in the configuration was meant for the former destination, not for a stranger at its address. */
async function refuseOtherDestination(
  context: Context,
  client: EtcdClient,
  clusterId: bigint,
): Promise<void> {
  const cluster = destinationCluster(context);
  await cluster.requireOneCluster({ isNew: true });
  const formerId = (await cluster.storedId()) ?? clusterId;
  if (formerId === clusterId || !(await hasKeysUnder(client, '' as ByteString))) return;
  const text = `the destination was cluster ${formerId.toString(16)}, but its endpoints now lead to cluster ${clusterId.toString(16)}, which has keys. If that is the new standby, stop the service, run \`etcd-syncer reset\`, and repeat this command`;
  throw new SyncerError('DEST_NOT_EMPTY', text);
}

/**
 * Applies --on-nonempty to a destination without a checkpoint, whose keys may belong to other
 * writers. Throws like `permitAcquire`, unless the operator has named the destination.
 */
async function applyNonemptyPolicy(
  next: Omit<Checkpoint, 'writer'>,
  config: Config,
  client: EtcdClient,
  destinationId: bigint,
  isNamed: boolean,
): Promise<Omit<Checkpoint, 'writer'>> {
  const target = { client, filter: keyFilterOf(config), clusterId: next.clusterId };
  if (!isNamed)
    await permitAcquire(undefined, target, config).catch((error: unknown) => {
      if (toSyncerError(error).code !== 'DEST_NOT_EMPTY') throw error;
      const command = `etcd-syncer resync --force --cluster-id=${destinationId.toString(16)}`;
      const text = `${errorText(error)}. If no client needs them, \`${command}\` saves and overwrites them`;
      throw new SyncerError('DEST_NOT_EMPTY', text);
    });
  const progress = { ...startOfFullComparison(undefined), ...(await findRehearsalCause(target)) };
  const isReversed = configuredSide('source', config) === 'dest';
  const sourceEndpoints = isReversed ? hashesOf(config.sourceEndpoints) : undefined;
  const policy = { ...policyUnder(next, config), sourceEndpoints };
  return { ...next, stage: withSeedingProgress(next.stage, progress), policy };
}

/** True if the destination's primary record gives the clusters these roles, and the source has no later one. */
async function isNamedPrimary(
  { checkpointPrefix }: Config,
  roles: Roles,
  destination: EtcdClient,
  source: EtcdClient | undefined,
): Promise<boolean> {
  const readAt = (client: EtcdClient) => new PrimaryStore(client, checkpointPrefix, roles).read();
  const record = await readAt(destination);
  if (record?.primary !== roles.primary || record.isAtStandby) return false;
  const atSource = source && (await unlessDenied(readAt(source)));
  return record.epoch >= (atSource?.epoch ?? 0);
}

function foundOf(
  found: readonly ExistingCheckpoint[],
  clusterId: bigint,
): CheckpointChange['before'] {
  const missing = { checkpoint: undefined, version: 0 };
  return found.find(({ checkpoint }) => checkpoint.clusterId === clusterId) ?? missing;
}

/**
 * Reads the source's revision linearizably, which also proves that the source is usable: a
 * consistent standby must not be given up for a source that cannot be replicated. Returns undefined
 * if the user lacks permission, or if only peer URLs are configured.
 *
 * Throws SAME_CLUSTER if the source has the destination's own checkpoint.
 */
async function readSourceRevision(
  source: EtcdClient | undefined,
  key: ByteString,
  atDestination: Checkpoint | undefined,
  hasSameClusterId: boolean,
): Promise<number | undefined> {
  if (source === undefined) return undefined;
  try {
    const { header, kvs } = await source.range({ key: Buffer.from(key, 'latin1') });
    const atSource = tryDecodeCheckpoint(kvs?.[0]?.value ?? EMPTY_BYTES);
    // Compare the IDs of the processes that wrote the checkpoints, because the position may advance
    // between the two reads.
    if (hasSameClusterId && atSource?.writer === atDestination?.writer)
      throw sameClusterError(atDestination?.clusterId ?? 0n);
    return toNumber(header?.revision);
  } catch (error) {
    const { code } = toSyncerError(error);
    if (isSourceAccessDenied(code)) return undefined;
    throw error;
  }
}
