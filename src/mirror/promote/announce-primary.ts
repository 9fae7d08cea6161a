import { hasKubernetesKeys } from '../../client-apps/kubernetes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { required } from '../../base/util/required.ts';
import { retry } from '../../base/util/retry.ts';
import { promotionRecordOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type DifferingMember, idsOf } from '../../clusters/differing-members.ts';
import { closedFor } from '../../clusters/primary/closed.ts';
import { readHighestEpoch, storePromotedEpoch } from '../../clusters/primary/highest-epoch.ts';
import { type ClosedReason, nextEpoch, type PrimaryRecord } from '../../clusters/primary/record.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { closedRecordIssue, wouldCloseIssues } from '../../promotion/issues.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { compareRevisions } from '../guards/revisions.ts';
import type { ReadinessFacts } from './facts.ts';
import {
  revisionTarget,
  revisionWarnings,
  shouldRaiseRevision,
  staysBelowSource,
} from './revisions.ts';

/** An interrupted promotion is repeated sooner. A later record replaces a lost one, or is an upgrade's. */
const IN_USE_AFTER_MS = 600_000;
const FOR_LOCKS = 'stop the waiters first, or use --mode=replica';
const FOR_REVISIONS = 'run `etcd-syncer lift` in advance, or raise --bump-limit';

type Host = Pick<Context, 'config' | 'logger'>;

interface PlannedPromotion {
  readonly client: EtcdClient;
  readonly facts: ReadinessFacts;
  readonly request: PromotionRequest;
  /** Nothing is known then about how far the source got after the checkpoint. */
  readonly isStandbyOnly?: boolean;
}

interface OpenedPromotion extends PlannedPromotion {
  readonly checkpoint: Checkpoint;
  /** True if another process has opened it. Later operations may then have higher epochs. */
  readonly wasOpen: boolean;
  readonly differing: readonly DifferingMember[];
}

/**
 * Writes the primary record for a promotion that has opened the destination, unless it is there
 * already. Returns what the operator has left to do. A refused write does not fail the promotion.
 */
export async function announcePrimary(
  context: Host,
  promotion: OpenedPromotion,
  signal: AbortSignal,
): Promise<readonly PromotionIssue[]> {
  if (promotion.checkpoint.stage.kind === 'rehearsing') return [];
  try {
    const record = await retry(() => orAborted(writeRecord(context, promotion), signal), {
      logger: context.logger,
      signal,
      what: 'write the primary record',
      maxDelayMs: 2_000,
      isPermanent: ({ code }) => code !== 'DEST_UNREACHABLE',
    });
    if (!promotion.isStandbyOnly) await storePromotedEpoch(context, record.epoch);
    return record.isOpen ? [] : [closedRecordIssue(record)];
  } catch (error) {
    signal.throwIfAborted();
    const { code, message } = toSyncerError(error);
    const text = `could not write the primary record (${message}): fix the cause, and then restart etcd-syncer or, if it is not running, repeat this command`;
    return [{ code, text }];
  }
}

/** For a dry run: warns if the promotion would leave the record closed. */
export async function predictClosed(
  { config }: Host,
  promotion: PlannedPromotion,
): Promise<readonly PromotionIssue[]> {
  const { facts, request } = promotion;
  if (request.rehearsal) return [];
  const isLow = revisionWarnings(facts, request).some(({ code }) => code === 'DEST_REVISION_LOW');
  const target = shouldRaiseRevision(facts, request) ? revisionTarget(facts, request) : 0;
  const isUnsafe = isLow || lacksLead(promotion, Math.max(target, facts.destinationRevision));
  const reasons = await findClosedReasons(config, promotion, isUnsafe);
  const remedies = reasons.map(reason => (reason === 'locks' ? FOR_LOCKS : FOR_REVISIONS));
  return wouldCloseIssues(reasons, remedies.join('; also '));
}

/** @param mayReuse true if revisions may be reused. Only for Kubernetes is that possibility enough. */
async function findClosedReasons(
  config: Host['config'],
  { client, facts, request }: PlannedPromotion,
  mayReuse: boolean,
): Promise<readonly ClosedReason[]> {
  const reasons: ClosedReason[] = [];
  if (mayReuse && (await hasKubernetesKeys(client, keyFilterOf(config))))
    reasons.push('kubernetes');
  else if (staysBelowSource(facts, request)) reasons.push('revisions');
  if (facts.lockKeys?.hasWaiters || facts.areLocksUnknown) reasons.push('locks');
  return reasons;
}

async function writeRecord(context: Host, promotion: OpenedPromotion): Promise<PrimaryRecord> {
  const { config } = context;
  const { client, checkpoint, wasOpen } = promotion;
  const {
    atMs,
    openMs = atMs,
    isComplete,
  } = required(promotionRecordOf(checkpoint), 'the promotion record');
  const [{ clusterId }, found, highest] = await Promise.all([
    readHeader(client, utf8ToByteString(config.checkpointPrefix)),
    findClosedReasons(config, promotion, mayReuseRevisions(promotion)),
    wasOpen ? 0 : readHighestEpoch(context),
  ]);
  // Clients already use a standby that opened long ago, so it is too late to protect their move.
  const isInUse = wasOpen && Date.now() - openMs > IN_USE_AFTER_MS;
  const reasons = isInUse ? found.filter(reason => reason === 'kubernetes') : found;
  const roles = { primary: clusterId, standby: checkpoint.clusterId };
  return await new PrimaryStore(client, config.checkpointPrefix, roles).update(stored => {
    if (stored?.promotedMs === atMs) return stored;
    const epoch = nextEpoch(atMs, stored?.epoch, checkpoint.policy.history, highest);
    const outcome = { ...closedFor(reasons), isFailover: !isComplete, promotedMs: atMs };
    const differingMembers = idsOf(promotion.differing);
    return { ...roles, epoch, cause: 'promotion', ...outcome, differingMembers };
  });
}

function mayReuseRevisions(promotion: OpenedPromotion): boolean {
  const { facts, request } = promotion;
  return (
    revisionWarnings(facts, request).length > 0 || lacksLead(promotion, facts.destinationRevision)
  );
}

/** Without an estimate of the outage, only a revision far above the source's is safe. */
function lacksLead({ facts, isStandbyOnly = false }: PlannedPromotion, revision: number): boolean {
  return isStandbyOnly && compareRevisions(facts.revision, revision).state !== 'high';
}
