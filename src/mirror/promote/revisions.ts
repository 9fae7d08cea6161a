import { countEntriesBetween } from '../../base/model/position.ts';
import { formatCount, formatCountOf } from '../../base/util/units.ts';
import { EXPLICIT_BUMP_LIMIT_SECONDS } from '../../config/options/promotion.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import {
  MIN_UNSEEN_REVISIONS,
  unseenMargin,
  unseenRevisions,
} from '../../promotion/unseen-revisions.ts';
import { compareRevisions } from '../guards/revisions.ts';
import type { ReadinessFacts, RevisionWork } from './facts.ts';

/*
 * Clients that switch to a promoted destination still hold revisions of the source, which the
 * destination must not reuse for other data. These functions decide how far to raise its revision,
 * whether that work (one write per revision, plus rewriting keys) fits into --bump-limit, and what
 * to warn about. `bumpMargin` is the value of --bump-revision, and `endedAt` the source index at
 * which replication ended. Each is undefined if there is none.
 */

/**
 * Up to this many writes are always made, without measuring. A destination that is slow for so few
 * is only briefly overloaded, and a measurement would not predict the next few seconds.
 */
const SMALL_WORK_WRITES = 5_000;
/**
 * Maximum writes if the destination user cannot compact. They then count against the destination's
 * quota, with about 20 MiB.
 */
const MAX_UNCOMPACTED_WRITES = 50_000;
/** Work that ends this soon is not extended, because clients need longer than that to switch. */
const QUICK_SECONDS = 2;
/** An extension allows this long for opening the destination, and for errors in its estimate. */
const RESERVE_SECONDS = 3;

/**
 * Returns the highest revision that the source may have assigned, based on the entries known to
 * exist. Each entry that was received but not applied may have created one, and so may each
 * committed entry that never arrived. A gateway may have seen a higher one.
 */
export function highestRevision(facts: ReadinessFacts): number {
  const { revision, isSourceAnswering, sourceCommitted, received, confirmed } = facts;
  if (facts.recordedHighestRevision !== undefined) return facts.recordedHighestRevision;
  // A responsive source needs no allowance here. Its further writes are counted after replication
  // ends, as `ReadinessFacts.missed`.
  const neverReceived = isSourceAnswering
    ? 0
    : countEntriesBetween(Math.max(received, confirmed), sourceCommitted);
  return Math.max(revision + unapplied(facts) + neverReceived, facts.seenRevision ?? 0);
}

/**
 * Counts the entries that were received but not applied. They are either not known to be committed,
 * so the source may never have acknowledged them, or were written after replication ended.
 */
export function unapplied({ received, committed, endedAt }: ReadinessFacts): number {
  return countEntriesBetween(endedAt ?? committed, received);
}

/** A dry run's prediction of `ReadinessFacts.missed`. */
export function reportedLead({ reported, revision }: ReadinessFacts): number {
  return Math.max(0, (reported?.revision ?? 0) - revision);
}

/**
 * Returns true if the destination is below a revision that the source is known to have reached.
 * Before replication ends, it predicts that.
 */
export function staysBelowSource(facts: ReadinessFacts, request: PromotionRequest): boolean {
  const { revision, missed = reportedLead(facts), seenRevision = 0, totalWork } = facts;
  if (facts.hasRevisions === false) return false;
  if (facts.endedAt === undefined && shouldRaiseRevision(facts, request))
    return secondsForLead(facts.work, totalWork) > EXPLICIT_BUMP_LIMIT_SECONDS;
  const known = Math.max(highestRevision(facts), revision + missed, seenRevision);
  return facts.destinationRevision < known;
}

/** The writes that pass the source's reported revision have a time limit of their own. */
function secondsForLead(work: RevisionWork | undefined, total: RevisionWork | undefined): number {
  if (total?.rates === undefined) return 0;
  return (total.revisions - (work?.revisions ?? 0)) / total.rates.revisions;
}

/** Returns the revision that the destination must exceed before clients arrive. */
export function revisionTarget(
  facts: ReadinessFacts,
  { bumpMargin = 0 }: PromotionRequest,
): number {
  const margin = facts.coversOutage ? unseenRevisions(facts) : unseenMargin(facts);
  return highestRevision(facts) + Math.max(bumpMargin, margin);
}

/** Chooses the work that covers the whole outage if it fits into --bump-limit, or else the usual margin. */
export async function chooseWork(
  facts: ReadinessFacts,
  request: PromotionRequest,
  estimate: (target: number) => Promise<RevisionWork | undefined>,
): Promise<Pick<ReadinessFacts, 'work' | 'coversOutage'>> {
  const usual = revisionTarget({ ...facts, coversOutage: false }, request);
  const whole = revisionTarget({ ...facts, coversOutage: true }, request);
  const work = whole > usual ? await estimate(whole) : undefined;
  if (work !== undefined && fitsLimit(work, facts, request)) return { work, coversOutage: true };
  return { work: await estimate(usual), coversOutage: false };
}

interface RaiseProgress {
  /** The revision that the destination has passed. */
  readonly target: number;
  /** The time since replication ended. */
  readonly seconds: number;
  /** The revisions that the destination writes per second. */
  readonly speed: number;
}

/**
 * Returns a higher target if a source that is only cut off would pass the present one before clients
 * can switch. It allows for its own writes, and for the keys and leases that follow. Returns
 * undefined if none is needed, or if the destination cannot get ahead within --bump-limit.
 */
export function extendTarget(
  facts: ReadinessFacts,
  { bumpLimit }: PromotionRequest,
  { target, seconds, speed }: RaiseProgress,
): number | undefined {
  const { work, sourceRate = 0, leasesRaised = 0, destinationRevision } = facts;
  if (work === undefined || facts.isSourceAnswering || speed <= sourceRate) return undefined;
  const workSeconds = seconds + secondsFor({ ...work, revisions: 0 });
  const untilOpen = workSeconds + leasesRaised / speed;
  const reached = Math.max(target, destinationRevision);
  const shortfall = sourceRevisionAfter(facts, untilOpen) - reached;
  if (untilOpen <= QUICK_SECONDS || shortfall <= 0) return undefined;
  const extraSeconds = (shortfall + sourceRate * RESERVE_SECONDS) / (speed - sourceRate);
  const extended = reached + Math.ceil(speed * extraSeconds);
  const writes = extended - destinationRevision + work.keys;
  return workSeconds + extraSeconds <= bumpLimit && fitsQuota(writes, facts) ? extended : undefined;
}

/** Estimates the source's revision this long after the end of replication. */
function sourceRevisionAfter(facts: ReadinessFacts, seconds: number): number {
  const msSinceCaughtUp = (facts.msSinceCaughtUp ?? 0) + 1_000 * seconds;
  return highestRevision(facts) + unseenRevisions({ ...facts, msSinceCaughtUp });
}

/** Estimates the duration of the work at the measured rates. */
function secondsFor({ revisions, keys, rates }: RevisionWork): number {
  return rates === undefined ? 0 : revisions / rates.revisions + keys / rates.keys;
}

function isNeeded({ revisions, keys, hasOldRevisions }: RevisionWork): boolean {
  return revisions + keys > 0 || hasOldRevisions;
}

/**
 * Returns true if the revision is to be raised: that was requested, or the work fits into the time
 * limit.
 */
export function shouldRaiseRevision(facts: ReadinessFacts, request: PromotionRequest): boolean {
  if (request.bumpMargin !== undefined) return true;
  const { work } = facts;
  return work !== undefined && isNeeded(work) && fitsLimit(work, facts, request);
}

function fitsQuota(writes: number, { mayCompact }: ReadinessFacts): boolean {
  return mayCompact !== false || writes <= MAX_UNCOMPACTED_WRITES;
}

function fitsLimit(work: RevisionWork, facts: ReadinessFacts, request: PromotionRequest): boolean {
  if (!fitsQuota(work.revisions + work.keys, facts)) return false;
  return isSmallWork(work) || secondsFor(work) <= request.bumpLimit;
}

/** Returns true if the work is small enough to do without measuring first. */
export function isSmallWork({
  revisions,
  keys,
}: Pick<RevisionWork, 'revisions' | 'keys'>): boolean {
  return revisions + keys <= SMALL_WORK_WRITES;
}

const RESTART_CLIENTS = 'restart all clients that cache revisions';
const RESTART_ADVICE = `${RESTART_CLIENTS}, and write back nothing that was read before the promotion`;
/** A longer delay is not worth offering for a failover. */
export const MAX_OFFERED_DELAY_SECONDS = 300;

/**
 * Returns the warnings about clients that hold source revisions. Before replication ends they
 * describe what will be done, and afterwards what was not done.
 */
export function revisionWarnings(
  facts: ReadinessFacts,
  request: PromotionRequest,
): PromotionIssue[] {
  const { endedAt, isRaised, work } = facts;
  if (facts.hasRevisions === false) return [];
  const uncompacted = request.skipCompaction ? [] : compactionWarnings(facts);
  if (endedAt !== undefined) {
    const partition = partitionWarnings(facts, facts.destinationRevision);
    if (isRaised === true) return [...partition, ...uncompacted];
    const low = lowRevisionWarnings(facts, RESTART_ADVICE);
    const isLongOutage = unseenRevisions(facts) > unseenMargin(facts);
    return low.length === 0 && isLongOutage ? partition : low;
  }
  if (request.bumpMargin === undefined && request.bumpLimit === 0) {
    return lowRevisionWarnings(facts, `remove --bump-limit=0, or afterwards ${RESTART_CLIENTS}`);
  }
  if (work === undefined) return [];
  const partition = predictPartitionWarnings(facts, work, request);
  if (!isNeeded(work)) return partition;
  if (!shouldRaiseRevision(facts, request))
    return lowRevisionWarnings(facts, remedy(facts, work, request));
  const compaction = request.bumpMargin === undefined ? uncompacted : [];
  const total = facts.totalWork ?? work;
  if (total.revisions + total.keys === 0 && facts.mayCompact === false) return compaction;
  const time = total.rates === undefined ? 'a moment' : `about ${Math.ceil(secondsFor(total))} s`;
  const text = `to avoid reusing the primary's revisions, ${describeWork(total)} before clients can switch, which takes ${time}`;
  return [{ text }, ...partition, ...compaction];
}

function describeWork(work: RevisionWork): string {
  const revisions = `${formatCountOf(work.revisions, 'revision')} will be written`;
  const keys = formatCountOf(work.keys, 'key');
  if (work.revisions > 0) return work.keys > 0 ? `${revisions} and ${keys} rewritten` : revisions;
  return work.keys > 0 ? `${keys} will be rewritten` : "the standby's history will be compacted";
}

function lowRevisionWarnings(facts: ReadinessFacts, action: string): PromotionIssue[] {
  const { destinationRevision, missed = reportedLead(facts), work } = facts;
  const highest = highestRevision(facts) + missed;
  // The destination has not been queried yet.
  if (destinationRevision === 0) return [];
  if (destinationRevision <= highest) {
    const { text } = compareRevisions(highest, destinationRevision);
    return [{ code: 'DEST_REVISION_LOW', text: `${text}. What to do: ${action}` }];
  }
  if (work === undefined || !isNeeded(work)) return [];
  const problem =
    work.keys === 0
      ? "the standby's history has revisions that the primary may also have assigned, so watches from an old revision will not be rejected"
      : `up to ${formatCountOf(work.keys, 'key')} may have the revision of an older version at the primary, so a compare on \`mod_revision\` may accept stale data`;
  return [{ code: 'DEST_REVISION_LOW', text: `${problem}. What to do: ${action}` }];
}

/** Returns advice for the case that raising the revision will be skipped. */
function remedy(
  { mayCompact }: ReadinessFacts,
  work: RevisionWork,
  { bumpLimit }: PromotionRequest,
): string {
  const seconds = Math.ceil(secondsFor(work));
  const otherwise = `or afterwards ${RESTART_CLIENTS}`;
  if (seconds <= bumpLimit && mayCompact === false)
    return `grant etcd-syncer's user at the standby the root role, ${otherwise}`;
  if (seconds > MAX_OFFERED_DELAY_SECONDS && work.revisions > 0)
    return `raise the revision in advance with \`etcd-syncer lift\`, ${otherwise}`;
  return `add --bump-limit=${2 * seconds}, which delays clients by about ${formatCount(seconds)} s, ${otherwise}`;
}

/**
 * Warns that a source which was partitioned from etcd-syncer, but not from its clients, may have
 * assigned more revisions, also while a slow promotion was running.
 */
function partitionWarnings(facts: ReadinessFacts, reached: number): PromotionIssue[] {
  const { preparationMs = 0 } = facts;
  const isSlow = preparationMs > 1_000 * QUICK_SECONDS;
  const estimate = sourceRevisionAfter(facts, isSlow ? preparationMs / 1_000 : 0);
  const wasShort = !facts.coversOutage && reached <= sourceRevisionAfter(facts, 0);
  // The promotion's own duration may use up the fixed margin.
  const isOvertaken = isSlow && reached <= estimate - MIN_UNSEEN_REVISIONS;
  if (reached === 0 || !(wasShort || isOvertaken)) return [];
  const text = `if the primary kept serving clients, it may have reached about revision ${formatCount(estimate)}, and the standby ${facts.endedAt === undefined ? 'will be' : 'is'} at ${formatCount(reached)}: in that case, ${RESTART_ADVICE}`;
  return [{ code: 'DEST_REVISION_LOW', text }];
}

function predictPartitionWarnings(
  facts: ReadinessFacts,
  work: RevisionWork,
  request: PromotionRequest,
): PromotionIssue[] {
  const target = revisionTarget(facts, request);
  const seconds = secondsFor({ ...work, keys: 0 });
  const speed = work.rates?.revisions ?? 0;
  if (extendTarget(facts, request, { target, seconds, speed }) !== undefined) return [];
  const reached = Math.max(facts.destinationRevision, target + 1);
  return partitionWarnings({ ...facts, preparationMs: 1_000 * secondsFor(work) }, reached);
}

/**
 * Warns that, without a compaction, a watch from a source revision would be served from the
 * destination's unrelated history.
 */
function compactionWarnings({
  mayCompact,
  destinationRevision,
  endedAt,
}: ReadinessFacts): PromotionIssue[] {
  if (mayCompact !== false) return [];
  const revision = endedAt === undefined ? 'REVISION' : destinationRevision;
  const text = `etcd-syncer's user may not compact the standby, so watches from an old revision will not be rejected: run \`etcdctl compact ${revision} --endpoints=DESTINATION --user=root\` before switching clients`;
  return [{ code: 'DEST_PERMISSION', text }];
}
