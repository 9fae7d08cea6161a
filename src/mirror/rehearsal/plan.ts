import { warnOfLostLeases } from '../../client-apps/inherited-leases/lost-by-undo.ts';
import { isHistoryLost } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import { filterHash } from '../../checkpoint/checkpoint.ts';
import { refuseReplacedDestination } from '../../checkpoint/replaced-destination.ts';
import { isOpened, isRehearsing, promotionRecordOf } from '../../checkpoint/stage.ts';
import type { OpenedCheckpoint } from '../../checkpoint/types.ts';
import {
  type ClusterCheckpoints,
  isActive,
  readClusterCheckpoints,
} from '../../checkpoint/upstream.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { findObjection } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { describeDivergence, type UndoPlan } from '../../promotion/undo.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { quote } from '../../etcd/wire/describe.ts';
import { saveWarnings } from '../../old-source/save-rehearsal.ts';
import { listNames } from '../../server/restarts/restarts.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { Source } from '../source-api/source.ts';
import { describeReturningTokens } from '../tokens/issuers.ts';
import { COPY_AGAIN } from '../writer/validate-checkpoint.ts';
import type { Baseline } from './baseline.ts';
import { Cleanup } from './cleanup.ts';
import {
  describeReplacement,
  findRehearsal,
  keyOf,
  type PromotedStandby,
  readEvidence,
  type StandbyEvidence,
  wasRestored,
} from './evidence.ts';
import { type Damage, inspectDamage } from './inspect.ts';
import { findLaterWrite } from './own-writes.ts';
import { baselineOf } from './take-back.ts';

const SAMPLE_MS = 1_000;
const IF_DOWN = 'If it is down for good, run `etcd-syncer promote --accept-loss`';
const RESTART_WATCHERS =
  "a watcher that returns to the primary, as those behind a gateway do, resumes at the standby's revision, and silently misses changes: restart those after the undo, proxies first";
const NO_POSITION = `the promotion has recorded no position, so etcd-syncer may stop with DEST_CHECKPOINT_OLDER after the undo. In that case, run ${COPY_AGAIN}`;

/** What the clusters say about an undo. */
export interface CheckedUndo {
  /** Has a `confirmedId` if the standby lacks a proof. The operator must give that before any step. */
  readonly standby: PromotedStandby;
  readonly standbyId: bigint;
  /** The users and roles that the cleanup keeps. */
  readonly before: Baseline | undefined;
  readonly blockers: readonly string[];
  /** Why a rehearsal's source no longer has the standby's history. */
  readonly divergence: string | undefined;
  readonly found: StandbyEvidence | undefined;
  readonly damage: Damage | undefined;
  readonly isRoot: boolean;
}

/**
 * Checks all that `promote --undo` needs, and changes nothing. Returns undefined if the destination
 * is an ordinary standby.
 *
 * @param client of the destination
 */
export async function checkUndo(
  context: Context,
  client: EtcdClient,
  source: Pick<Source, 'identify' | 'verifyHistory'>,
  signal: AbortSignal,
): Promise<CheckedUndo | undefined> {
  const destination = await readClusterCheckpoints(client, context.config.checkpointPrefix);
  const checkpoint = await findOwn(context, client, destination);
  if (checkpoint === undefined) return undefined;
  const standbyId = destination.clusterId;
  const found = await readEvidence({ context, client, checkpoint, signal });
  const isUnproven =
    isRehearsing(checkpoint) && found && findObjection(found.evidence)?.kind === 'unproven';
  const standby = {
    context,
    client,
    checkpoint,
    signal,
    confirmedId: isUnproven ? standbyId.toString(16) : undefined,
  };
  const isRehearsal = checkpoint.stage.kind === 'rehearsing';
  const blockers: string[] = [];
  let divergence: string | undefined;
  const sourceNames = await proveSource(standby, source, standbyId).catch((error: unknown) => {
    signal.throwIfAborted();
    const { code } = toSyncerError(error);
    const advice = isRehearsal && code === 'SOURCE_UNREACHABLE' ? `. ${IF_DOWN}` : '';
    if (isRehearsal && isHistoryLost(code)) divergence = errorText(error);
    else blockers.push(`the primary cannot take over again: ${errorText(error)}${advice}`);
    return undefined;
  });
  const isRoot = (await unlessDenied(client.requireRoot().then(() => true))) === true;
  if (!isRoot) blockers.push("saving the standby's writes needs the root role for --dest-user");
  const damage = isRoot && isRehearsal ? await inspectDamage(standby) : undefined;
  if (damage?.blocker !== undefined) blockers.push(damage.blocker.message);
  const before = isRehearsal ? await baselineOf(standby) : sourceNames;
  return { standby, standbyId, before, blockers, divergence, found, damage, isRoot };
}

/** Adds the warnings for the operator, which take a second or more to find. */
export async function describeUndo(checked: CheckedUndo): Promise<UndoPlan> {
  const { standby, standbyId, before, blockers, divergence, found, damage, isRoot } = checked;
  const { context, client, checkpoint, signal } = standby;
  const { config } = context;
  const isRehearsal = checkpoint.stage.kind === 'rehearsing';
  const warnings = [
    divergence && describeDivergence(divergence),
    found && describeReplacement(found),
    checkpoint.index === 0 && NO_POSITION,
    ...(damage ? await describeDamage(standby, damage) : []),
    isRoot && isRehearsal && (await describeWriters(standby)),
    ...(isRehearsal || blockers.length > 0 ? [] : await warnOfLostLeases(context, client)),
    !isRehearsal && hasRevisions(config.source) && RESTART_WATCHERS,
    ...(isRoot ? await new Cleanup(standby, before).describe() : []),
    isRoot && (await describeLostPasswords(standby)),
    isRoot &&
      config.source !== 'zookeeper' &&
      (await describeReturningTokens(context, client, signal)),
    !isRehearsal &&
      config.source === 'raft' &&
      !config.join &&
      'the promotion has removed the learner, so etcd-syncer must run with --join',
  ];
  return {
    rehearsal: isRehearsal,
    promoted_at: new Date(checkpoint.stage.atMs).toISOString(),
    source_cluster_id: checkpoint.clusterId.toString(16),
    standby_cluster_id: standbyId.toString(16),
    ...(standby.confirmedId !== undefined && { unproven: true }),
    ...(divergence !== undefined && { diverged: true }),
    blockers,
    warnings: warnings.filter(each => typeof each === 'string'),
  };
}

/** The comparison after an undo sets passwords again, since a client may have changed them. */
async function describeLostPasswords({
  context,
  client,
}: PromotedStandby): Promise<string | false> {
  const { auth, source, destKeepUsers } = context.config;
  if (auth !== 'replicate' || source === 'zookeeper') return false;
  if (await client.supports('password-hash')) return false;
  const kept = destKeepUsers.concat(client.user ?? []).map(utf8ToByteString);
  const users = [...(await client.userNames())].filter(name => !kept.includes(name));
  return (
    users.length > 0 &&
    `passwords cannot be copied to etcd 3.4, and the undo can reset those set at the standby (${listNames(users)}): set them again afterwards, or list the users in --dest-keep-users`
  );
}

async function describeWriters(standby: PromotedStandby): Promise<string | false> {
  const read = () => readHeader(standby.client, keyOf(standby));
  const before = await read();
  await pause(SAMPLE_MS, standby.signal);
  if ((await read()).revision === before.revision) return false;
  const key = await findLaterWrite(standby, before);
  return (
    key !== undefined &&
    `the standby is still receiving writes (${quote(key)}): stop the test's clients`
  );
}

async function describeDamage(
  standby: PromotedStandby,
  { blocker, isFull }: Damage,
): Promise<string[]> {
  const { context, client, confirmedId } = standby;
  const { dbSize } = await client.status();
  return [
    confirmedId !== undefined &&
      `the standby does not prove that it is still in the rehearsal, so the undo needs --cluster-id=${confirmedId}, which confirms that only the test has used it`,
    (await wasRestored(standby)) &&
      "the standby has been restored or rebuilt. Restart its readers after the undo, because their watches may miss changes. The test's writes cannot be told from the restored data, so all of it is saved as changes",
    isFull &&
      blocker === undefined &&
      'the standby has reached its quota, so it will be compacted and defragmented',
    ...(await saveWarnings(context.config.dataDir.path, Number(dbSize))),
  ].filter(each => each !== false);
}

async function findOwn(
  context: Context,
  client: EtcdClient,
  { clusterId, checkpoints }: ClusterCheckpoints,
): Promise<OpenedCheckpoint | undefined> {
  const { config } = context;
  const [sourceId, filter] = [await config.dataDir.clusterId(), filterHash(keyFilterOf(config))];
  const recorded =
    sourceId === undefined ? undefined : await findRehearsal(context, client, sourceId);
  if (recorded !== undefined && (recorded.policy.filter ?? filter) === filter) return recorded;
  const [own, another] = checkpoints.filter(
    each =>
      (sourceId ?? each.clusterId) === each.clusterId && (each.policy.filter ?? filter) === filter,
  );
  if (own !== undefined && another === undefined)
    return !isOpened(own) ? undefined : (own as OpenedCheckpoint);
  if (own === undefined) refuseReplacedDestination(client, clusterId);
  const text = `the standby has ${own ? 'several checkpoints' : 'no readable checkpoint'} for these options: pass the --config and --data-dir of \`run\`, and finish any \`promote --standby-only\``;
  throw new SyncerError('DEST_CHECKPOINT_LOST', text);
}

/**
 * Throws unless the source is alive, continues the standby's history, and has not been made a standby
 * itself. Returns its users and roles, if they can be read.
 */
async function proveSource(
  { context, checkpoint, signal }: PromotedStandby,
  source: Pick<Source, 'identify' | 'verifyHistory'>,
  standbyId: bigint,
): Promise<Baseline | undefined> {
  const { config } = context;
  const { clusterId } = await source.identify(context);
  if (clusterId !== checkpoint.clusterId)
    throw new SyncerError(
      'SOURCE_CLUSTER_MISMATCH',
      `its addresses lead to another cluster, ${clusterId.toString(16)}`,
    );
  if (checkpoint.diverged !== undefined)
    throw new SyncerError('SOURCE_HISTORY_DIVERGED', checkpoint.diverged);
  await source.verifyHistory(context, checkpoint, signal);
  if (config.source === 'zookeeper' || config.sourceEndpoints.length === 0) return undefined;
  using client = await sourceCluster(context).connect({ clusterId });
  // A transaction is linearizable, and an empty one needs no permission.
  const { header } = await client.readKeys([]);
  if (Number(header?.revision ?? 0) < checkpoint.revision)
    throw new SyncerError(
      'SOURCE_HISTORY_DIVERGED',
      `it is below revision ${checkpoint.revision}, so it was restored or rebuilt`,
    );
  const { checkpoints = [] } =
    (await unlessDenied(readClusterCheckpoints(client, config.checkpointPrefix))) ?? {};
  const back = checkpoints.find(each => each.clusterId === standbyId);
  if (back && (isActive(back) || (promotionRecordOf(back)?.atMs ?? 0) > checkpoint.stage.atMs))
    throw new Error('a failback has made it the standby');
  const names = await unlessDenied(Promise.all([client.userNames(), client.roleNames()]));
  return names && { users: [...names[0]], roles: [...names[1]] };
}
