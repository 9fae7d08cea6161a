import { stepsBetween } from '../../base/model/position.ts';
import { formatCount } from '../../base/util/units.ts';
import type {
  PromotionRequest,
  Remark,
  RevisionWork,
  Standing,
} from '../../server/promotion/types.ts';
import { judgeRevisions } from '../guards/revisions.ts';

/**
 * Bounds on the revisions that are skipped beyond the highest known one when the source is
 * unreachable. The margin is small, because a leader sends entries as it appends them, and clients
 * wait for every skipped revision.
 */
const LEAST_UNHEARD = 1_000;
const MOST_UNHEARD = 20_000;
/**
 * Up to this many writes are always made, without measuring. A destination that is slow for so few
 * is only briefly overloaded, and a measurement would not predict the next few seconds.
 */
const FEW = 5_000;
/**
 * Maximum writes if the destination user cannot compact. They then count against the destination's
 * quota, with about 20 MiB.
 */
const MOST_KEPT = 50_000;

/**
 * Returns the highest revision that the source is known to have possibly assigned. Each entry that
 * was received but not applied may have created one, and so may each committed entry that never
 * arrived.
 */
export function highestRevision(standing: Standing): number {
  const { revision, isSourceAnswering, sourceCommitted, received, confirmed } = standing;
  if (standing.markedHighest !== undefined) return standing.markedHighest;
  // A responsive source is queried for its final position after replication ends: see `missed`.
  const neverCame = isSourceAnswering
    ? 0
    : stepsBetween(Math.max(received, confirmed), sourceCommitted);
  return revision + unapplied(standing) + neverCame;
}

/**
 * Counts the entries that were received but not applied. They are either not known to be committed,
 * so the source may never have acknowledged them, or were written after replication ended.
 */
export function unapplied({ received, committed, endedAt }: Standing): number {
  return stepsBetween(endedAt ?? committed, received);
}

/**
 * Estimates how many revisions an unreachable source may have assigned beyond `highestRevision`,
 * assuming that it kept its rate since replication was last caught up.
 */
function unheard({ isSourceAnswering, sinceLevelMs = 0, sourceRate = 0 }: Standing): number {
  return isSourceAnswering ? 0 : LEAST_UNHEARD + Math.ceil((sourceRate * sinceLevelMs) / 1_000);
}

/** Returns the revision that the destination must exceed before clients arrive. */
export function revisionTarget(standing: Standing, { bumpMargin = 0 }: PromotionRequest): number {
  return (
    highestRevision(standing) + Math.max(bumpMargin, Math.min(MOST_UNHEARD, unheard(standing)))
  );
}

/** Estimates the duration of the work at the measured rates. */
function secondsFor({ revisions, keys, rates }: RevisionWork): number {
  return rates === undefined ? 0 : revisions / rates.revisions + keys / rates.keys;
}

function isNeeded({ revisions, keys, isPastKept }: RevisionWork): boolean {
  return revisions + keys > 0 || isPastKept;
}

/**
 * Returns true if the revision is to be raised: that was requested, or the work fits into the time
 * limit.
 */
export function isWorkDone({ work, mayCompact }: Standing, request: PromotionRequest): boolean {
  if (request.bumpMargin !== undefined) return true;
  if (work === undefined || !isNeeded(work)) return false;
  if (mayCompact === false && work.revisions + work.keys > MOST_KEPT) return false;
  return isLittle(work) || secondsFor(work) <= request.bumpLimit;
}

/** Returns true if the work is small enough to do without measuring first. */
export function isLittle({ revisions, keys }: Pick<RevisionWork, 'revisions' | 'keys'>): boolean {
  return revisions + keys <= FEW;
}

const RESTART =
  'restart all clients that cache revisions (for Kubernetes, the API servers and controllers), and do not write back anything that was read before the promotion';

/**
 * Returns the warnings about clients that hold source revisions. Before replication ends they
 * describe what will be done, and afterwards what was not done.
 */
export function revisionRemarks(standing: Standing, request: PromotionRequest): Remark[] {
  const { endedAt, isRaised, work } = standing;
  if (standing.hasRevisions === false) return [];
  if (endedAt !== undefined) {
    if (isRaised !== true) return left(standing, RESTART);
    return [...beyond(standing), ...unkept(standing)];
  }
  if (request.bumpMargin === undefined && request.bumpLimit === 0) {
    return left(standing, `remove --bump-limit=0; or ${RESTART}`);
  }
  if (work === undefined || !isNeeded(work)) return [];
  if (!isWorkDone(standing, request)) return left(standing, remedy(standing, work, request));
  const time = work.rates === undefined ? 'a moment' : `about ${Math.ceil(secondsFor(work))} s`;
  const text = `to avoid reusing source revisions, ${formatCount(work.revisions)} revisions will be written and ${formatCount(work.keys)} keys rewritten before clients can switch, which takes ${time}`;
  return [{ text }, ...(request.bumpMargin === undefined ? unkept(standing) : [])];
}

function left(standing: Standing, action: string): Remark[] {
  const { destinationRevision, missed = 0, work } = standing;
  const highest = highestRevision(standing) + missed;
  // The destination has not been queried yet.
  if (destinationRevision === 0) return [];
  if (destinationRevision <= highest) {
    const { text } = judgeRevisions(highest, destinationRevision);
    return [{ code: 'DEST_REVISION_LOW', text: `${text}. What to do: ${action}` }];
  }
  if (work === undefined || !isNeeded(work)) return [];
  const text = `up to ${formatCount(work.keys)} keys at the destination have revisions that the source may have assigned to older versions of them, so a compare on \`mod_revision\` may accept stale data. What to do: ${action}`;
  return [{ code: 'DEST_REVISION_LOW', text }];
}

/**
 * Returns advice on work that will be skipped. `lift` is suggested first, because it can run while
 * the source is still in use.
 */
function remedy(
  { mayCompact }: Standing,
  work: RevisionWork,
  { bumpLimit }: PromotionRequest,
): string {
  const seconds = Math.ceil(secondsFor(work));
  const wait =
    seconds <= bumpLimit && mayCompact === false
      ? 'grant the destination user the root role, which is needed to compact'
      : `keep clients waiting for about ${formatCount(seconds)} s longer, with --bump-limit=${2 * seconds}`;
  const lift =
    work.revisions === 0
      ? ''
      : 'raise the revision in advance, as described under "Lift the revision of a standby" in docs/procedures.md; or ';
  return `${lift}${wait}; or, after the promotion, ${RESTART}`;
}

/**
 * Warns that a source which was partitioned from etcd-syncer, but not from its clients, may have
 * assigned more revisions.
 */
function beyond(standing: Standing): Remark[] {
  const { destinationRevision } = standing;
  const most = highestRevision(standing) + unheard(standing);
  if (destinationRevision === 0 || destinationRevision > most) return [];
  const text = `if clients could still write to the source after contact with it was lost, it may have reached about revision ${formatCount(most)}, and the destination is at ${formatCount(destinationRevision)}: in that case, ${RESTART}`;
  return [{ code: 'DEST_REVISION_LOW', text }];
}

/**
 * Warns that, without a compaction, a watch from a source revision would be served from the
 * destination's unrelated history.
 */
function unkept({ mayCompact, destinationRevision, endedAt }: Standing): Remark[] {
  if (mayCompact !== false) return [];
  const revision = endedAt === undefined ? 'REVISION' : destinationRevision;
  const text = `the destination user may not compact, so watches from an old revision will not be rejected: run \`etcdctl compact ${revision}\` with the root role before switching clients`;
  return [{ code: 'DEST_PERMISSION', text }];
}
