import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Finding } from '../../base/errors/finding.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { isOpened, promotionRecordOf, seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import type { FailbackEvidence } from '../../clusters/overwrite/evidence.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import { findObjection, requirePermit } from '../../clusters/overwrite/gate.ts';
import { replaceCheckpoints, transition } from '../../clusters/overwrite/transition.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { MirrorFailbackPlan, SavedData } from '../../status/switchover-status.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { liftWriteFence } from '../../etcd/client/write-fence.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeDeleteOp, writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import { checkOldHistory } from '../../old-source/rebuilt.ts';
import { forkAt, saveOldSource } from '../../old-source/save.ts';
import { SNAPSHOT_FILE } from '../../storage/saves/summary.ts';
import { crcOfFile } from '../../storage/snapshot/file-crc.ts';
import { isFrom } from '../guards/latest-failback.ts';
import { learnerRecordKey } from '../ha/leader-key.ts';
import type { Source, SourcePreflight } from '../source-api/source.ts';
import { UnsavedWrites } from '../writer/seeding/unsaved-writes.ts';
import { replacedKey } from './abort.ts';
import { authWarnings, hasServedOtherPairs } from './auth-plan.ts';
import { checkLoops, checkNewSource, checkOldSource, checkRoot } from './checks.ts';
import { type EndedDirection, findLearners, removeOwnLearners } from './learners.ts';
import { openPair, type Pair } from './pair.ts';
import {
  adviseConfirmation,
  checkpointBetween,
  checkpointWarnings,
  findRefusal,
  findReversal,
  reverseCheckpoint,
} from './plan.ts';

export interface FailbackOptions {
  readonly source: Pick<Source, 'verifyHistory'>;
  /** Checks the promoted cluster as a source. */
  readonly preflight?: SourcePreflight;
  /** Overrides the revision in the promotion record. */
  readonly commonRevision: number | undefined;
  readonly signal: AbortSignal;
}

/** Disposing of it closes the pair's clients. */
export interface PlannedFailback extends Disposable {
  readonly pair: Pair;
  readonly plan: MirrorFailbackPlan;
  /** The time of the promotion, or 0 if there is none. */
  readonly promotedMs: number;
}

/** Checks everything that the failback and the reverse direction need, and changes nothing. */
export async function planFailback(
  context: Context,
  options: FailbackOptions,
): Promise<PlannedFailback> {
  using stack = new DisposableStack();
  const pair = await openPair(context, stack);
  const plan = await checkPair(pair, options);
  options.signal.throwIfAborted();
  const promotedMs = new Date(plan.promoted_at ?? 0).getTime();
  const clients = stack.move();
  return { pair, plan, promotedMs, [Symbol.dispose]: () => clients.dispose() };
}

async function checkPair(pair: Pair, options: FailbackOptions): Promise<MirrorFailbackPlan> {
  const { source, preflight, signal } = options;
  const plan = describePair(pair, options);
  const reversal = findReversal(pair);
  const refusal = findRefusal(pair, pair.forward.config, pair.reverse.config);
  if (refusal !== undefined) return { ...plan, blockers: [refusal] };
  if (
    reversal &&
    (await unsavedWrites(pair, seedingOf(reversal)?.savedRevision).find()) === undefined
  )
    return { ...plan, already_prepared: true };
  if (pair.hasLostRecord) {
    const text = `neither cluster has the latest primary record. ${adviseConfirmation(pair)}`;
    return { ...plan, blockers: [text] };
  }
  if (pair.standIn && !pair.standIn.former && options.commonRevision === undefined)
    return { ...plan, blockers: [describeUnproven(pair)] };
  const blockers = await checkRoot(pair);
  if (blockers.length > 0) return { ...plan, blockers };
  const objection = findObjection(await readEvidence(pair));
  if (objection !== undefined) return { ...plan, blockers: [objection.reason] };
  const loops = await checkLoops(pair);
  if (loops.length > 0) return { ...plan, blockers: loops };
  // Throws if the checkpoint to be replaced is unreadable, as after a manual promotion.
  await readCheckpoint(pair.old.client, reverseKeys(pair).checkpoint);
  const { stale, others } = await findLearners(pair.forward.config, endedDirection(pair));
  const findings = [
    ...(await checkOldSource(pair)),
    // After an earlier failback, the reverse direction may already occupy the learner slot.
    ...(reversal || !preflight ? [] : await checkNewSource(pair, preflight, signal)),
  ];
  const record = checkpointBetween(pair.old, pair.promoted);
  const history = await checkOldHistory(async () => {
    if (pair.standIn?.former)
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', 'it has a new cluster ID');
    if (record && !pair.standIn) await source.verifyHistory(pair.forward, record, signal);
  });
  return {
    ...plan,
    ...(history.isRebuilt && { rebuilt: true, common_revision: options.commonRevision }),
    stale_learners: stale.map(id => id.toString(16)),
    blockers: findings.filter(({ state }) => state === 'error').map(describeFinding),
    warnings: [
      ...history.warnings,
      ...checkpointWarnings(pair),
      ...(await authWarnings(pair)),
      ...others.map(
        id => `the old primary keeps learner ${id.toString(16)}, whose owner is unknown`,
      ),
      ...findings
        .filter(({ state, code }) => state === 'warning' || code === 'DEST_REVISION_LOW')
        .map(describeFinding),
    ],
  };
}

/** Lets the reverse direction overwrite the old source. Safe to repeat after a failure at any point. */
export async function permitOverwrite(
  pair: Pair,
  saved: SavedData,
  signal: AbortSignal,
): Promise<void> {
  const savedCrc = await crcOfFile(join(saved.folder, SNAPSHOT_FILE));
  await unsavedWrites(pair, saved.revision).refuse();
  signal.throwIfAborted();
  // The confirmation and the save may have taken long enough for an undo.
  const permit = requirePermit(await readEvidence(pair), 'FAILBACK_FAILED');
  await removeOwnLearners(pair.forward.config, endedDirection(pair));
  if (pair.standIn) await storeStandIn(pair, pair.standIn.former);
  await liftWriteFence(pair.old.client);
  await startReverseDirection(permit, pair, saved.revision, savedCrc);
}

/** Supersedes the promotion's checkpoint under the old source's former ID, as `resync` does for a standby. */
async function storeStandIn(
  { old, promoted, forward }: Pair,
  former: Checkpoint | undefined,
): Promise<void> {
  const prefix = utf8ToByteString(forward.config.checkpointPrefix);
  const checkpoint = required(checkpointBetween(old, promoted), 'the stand-in');
  const key = checkpointKey(prefix, old.clusterId);
  const found = await readCheckpoint(promoted.client, key);
  const before = former ? { checkpoint: undefined, version: 0 } : found;
  const changes = [{ key, before, after: checkpoint }];
  if (former !== undefined) {
    const formerKey = checkpointKey(prefix, former.clusterId);
    changes.push({
      key: formerKey,
      before: await readCheckpoint(promoted.client, formerKey),
      after: { ...former, successor: old.clusterId },
    });
  }
  const isMoved = await replaceCheckpoints(promoted.client, changes);
  if (!isMoved) throw new SyncerError('FAILBACK_FAILED', 'another failback has begun meanwhile');
}

async function readEvidence({ old, promoted, forward }: Pair): Promise<FailbackEvidence> {
  const { checkpointPrefix } = forward.config;
  const [source, destination] = await Promise.all([
    readClusterView(old.client, checkpointPrefix),
    readClusterView(promoted.client, checkpointPrefix),
  ]);
  return { kind: 'failback', pair: { source, destination } };
}

/** Saves the old source's snapshot, and its changes after the common revision. */
export async function saveOldData(
  { pair: { old, promoted, forward }, plan }: PlannedFailback,
  folder: string,
  signal: AbortSignal,
): Promise<SavedData> {
  const { config } = forward;
  const commonRevision = plan.common_revision ?? 0;
  const promotion = checkpointBetween(old, promoted);
  // After an earlier revision, the promoted cluster has replicated writes that the list lacks.
  const isFork = commonRevision === promotion?.revision;
  const openRevision = promotionRecordOf(promotion)?.openRevision;
  const sizes = await DatabaseSizes.open(forward);
  try {
    return await saveOldSource({
      config,
      from: { client: old.client, name: 'the old primary', revision: old.revision },
      sizes,
      policy: transferPolicyOf(forward),
      promoted: promoted.client,
      folder,
      commonRevision,
      origin: {
        kind: 'failback',
        primary_id: promoted.clusterId.toString(16),
        primary_revision: isFork ? openRevision : undefined,
        evidence: forkAt(openRevision),
      },
      signal,
    });
  } finally {
    sizes.close();
  }
}

/** Atomically replaces the old source's records, unless a later decision has changed them. */
async function startReverseDirection(
  permit: Permit<'failback'>,
  pair: Pair,
  savedRevision: number,
  savedCrc: number,
): Promise<void> {
  const { old, promoted, reverse } = pair;
  const keys = reverseKeys(pair);
  const { checkpoint, version, answeredBy } = await readCheckpoint(old.client, keys.checkpoint);
  const next = reverseCheckpoint(pair, reverse.config, {
    savedRevision,
    savedCrc,
    nowMs: Date.now(),
    servesOtherPairs: await hasServedOtherPairs(pair),
  });
  const txn = new Writer(1024);
  writeVersionCompare(txn, keys.checkpoint, version);
  writePutOp(txn, keys.checkpoint, transition(checkpoint, next, permit), 0n);
  // An instance that still follows the promoted cluster's former ID could otherwise write, or promote.
  const prefix = utf8ToByteString(reverse.config.checkpointPrefix);
  for (const former of old.checkpoints)
    if (
      former.clusterId !== next.clusterId &&
      isActive(former) &&
      isFrom(former, reverse.config.sourceEndpoints)
    ) {
      const superseded = transition(former, { ...former, successor: next.clusterId });
      writePutOp(txn, checkpointKey(prefix, former.clusterId), superseded, 0n);
    }
  // After an earlier failback, these records are the reverse direction's own.
  if (findReversal(pair) === undefined) {
    const replaced = replacedKey(keys.checkpoint);
    writeDeleteOp(txn, keys.learnerRecord, '' as ByteString);
    if (checkpoint === undefined) writeDeleteOp(txn, replaced, '' as ByteString);
    else writePutOp(txn, replaced, transition(undefined, checkpoint), 0n);
  }
  const isAsPlanned =
    answeredBy === old.clusterId && isDeepStrictEqual(checkpoint, checkpointBetween(promoted, old));
  if (isAsPlanned && (await old.client.txn(txn.finish())).succeeded) return;
  const text = `another etcd-syncer has changed the old primary's checkpoint since the plan was made: see \`etcd-syncer failback --dry-run\``;
  throw new SyncerError('FAILBACK_FAILED', text);
}

/** For a confirmed primary that lacks the checkpoint of the latest promotion. */
function describeUnproven({ old, promoted }: Pair): string {
  const [primary, other] = [promoted, old].map(
    ({ clusterId }) => `cluster ${clusterId.toString(16)}`,
  );
  const reason = isOpened(checkpointBetween(promoted, old))
    ? `${primary} has been confirmed as the primary again, and may lack the writes made at ${other}`
    : `${primary} lacks etcd-syncer's checkpoint, as after it was erased or restored, so ${other} may have the only good copy`;
  return `${reason}. To save and overwrite ${other} anyway, run \`etcd-syncer failback --common-revision=0\``;
}

function endedDirection({ old, promoted }: Pair): EndedDirection {
  const { learnerId } = checkpointBetween(old, promoted) ?? {};
  return { source: old.client, sourceId: old.clusterId, destination: promoted.client, learnerId };
}

function describePair(pair: Pair, { commonRevision }: FailbackOptions): MirrorFailbackPlan {
  const { old, promoted } = pair;
  const record = checkpointBetween(old, promoted);
  const describe = ({ clusterId, client }: Pair['old']) => ({
    cluster_id: clusterId.toString(16),
    client_urls: client.endpoints,
  });
  return {
    old_source: describe(old),
    promoted: describe(promoted),
    revision: old.revision,
    promoted_revision: promoted.revision,
    promoted_at: isOpened(record) ? new Date(record.stage.atMs).toISOString() : undefined,
    common_revision: commonRevision ?? record?.revision,
    already_prepared: false,
    stale_learners: [],
    blockers: [],
    warnings: [],
  };
}

function describeFinding({ code, text }: Finding): string {
  return `in the reverse direction, ${code}: ${text}`;
}

function unsavedWrites({ old, promoted, reverse }: Pair, savedRevision: number | undefined) {
  const { clusterId } = promoted;
  return new UnsavedWrites(old.client, keyFilterOf(reverse.config), { clusterId, savedRevision });
}

function reverseKeys({ promoted, reverse }: Pair) {
  const prefix = utf8ToByteString(reverse.config.checkpointPrefix);
  return {
    checkpoint: checkpointKey(prefix, promoted.clusterId),
    learnerRecord: learnerRecordKey(prefix, promoted.clusterId),
  };
}
