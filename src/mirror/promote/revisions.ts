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
 * Bounds on the revisions that are skipped after the highest known one when the source can't be asked. A leader sends
 * entries as it appends them, so it has rarely given out more unseen, and clients wait for each revision.
 */
const LEAST_UNHEARD = 1_000;
const MOST_UNHEARD = 20_000;
/**
 * Up to this many writes are always done: a destination that takes long for them is briefly overloaded, and a measurement
 * says nothing about the next seconds.
 */
const FEW = 5_000;
/** The most writes when our user can't compact: they stay in the destination's limited space, and take some 20 MiB. */
const MOST_KEPT = 50_000;

/**
 * The highest revision that the source may have given out, as far as is known: each entry that was received
 * and is not applied may have made one, and so may each that it has committed and that never came. Pure.
 */
export function highestRevision(standing: Standing): number {
  const { revision, isSourceAnswering, sourceCommitted, received, confirmed } = standing;
  if (standing.markedHighest !== undefined) return standing.markedHighest;
  // A source that answers is asked after the end how far it has gone: see `missed`.
  const neverCame = isSourceAnswering
    ? 0
    : stepsBetween(Math.max(received, confirmed), sourceCommitted);
  return revision + unapplied(standing) + neverCame;
}

/**
 * Entries received that are not applied: those not known committed, since the source may never have acknowledged
 * them, and those of a source that was written to beyond the end.
 */
export function unapplied({ received, committed, endedAt }: Standing): number {
  return stepsBetween(endedAt ?? committed, received);
}

/**
 * Estimates how many revisions a source that can't be asked may have given out beyond `highestRevision`, if it kept its
 * rate since we last had all its entries. Pure.
 */
function unheard({ isSourceAnswering, sinceLevelMs = 0, sourceRate = 0 }: Standing): number {
  return isSourceAnswering ? 0 : LEAST_UNHEARD + Math.ceil((sourceRate * sinceLevelMs) / 1_000);
}

/** The revision that the destination has to exceed when clients come. Pure. */
export function revisionTarget(standing: Standing, { bumpMargin = 0 }: PromotionRequest): number {
  return (
    highestRevision(standing) + Math.max(bumpMargin, Math.min(MOST_UNHEARD, unheard(standing)))
  );
}

/** Seconds that the destination needs for the work, at the measured rates. Pure. */
function secondsFor({ revisions, keys, rates }: RevisionWork): number {
  return rates === undefined ? 0 : revisions / rates.revisions + keys / rates.keys;
}

/** Returns true when there is any work to do. Pure. */
function isNeeded({ revisions, keys, isPastKept }: RevisionWork): boolean {
  return revisions + keys > 0 || isPastKept;
}

/** Returns true when the work is to be carried out: it was requested, or it fits into the time limit. Pure. */
export function isWorkDone({ work, mayCompact }: Standing, request: PromotionRequest): boolean {
  if (request.bumpMargin !== undefined) return true;
  if (work === undefined || !isNeeded(work)) return false;
  if (mayCompact === false && work.revisions + work.keys > MOST_KEPT) return false;
  return isLittle(work) || secondsFor(work) <= request.bumpLimit;
}

/** Returns true when the work is so small that it is done without measuring first. Pure. */
export function isLittle({ revisions, keys }: Pick<RevisionWork, 'revisions' | 'keys'>): boolean {
  return revisions + keys <= FEW;
}

const RESTART =
  'restart all clients that keep revisions (for Kubernetes API servers and controllers), and write nothing back that was read before the cut-over';

/**
 * Warnings about clients that hold revisions of the source: before replication ends, what will be done; afterwards, what
 * was not done. Pure.
 */
export function revisionRemarks(standing: Standing, request: PromotionRequest): Remark[] {
  const { endedAt, isRaised, work } = standing;
  if (standing.hasRevisions === false) return [];
  if (endedAt !== undefined) {
    if (isRaised !== true) return left(standing, RESTART);
    return [...beyond(standing), ...unkept(standing)];
  }
  if (request.bumpMargin === undefined && request.bumpLimit === 0) {
    return left(standing, `leave out --bump-limit=0; or ${RESTART}`);
  }
  if (work === undefined || !isNeeded(work)) return [];
  if (!isWorkDone(standing, request)) return left(standing, remedy(standing, work, request));
  const time = work.rates === undefined ? 'a moment' : `some ${Math.ceil(secondsFor(work))} s`;
  const text = `so that no revision of the source is given out again, ${formatCount(work.revisions)} revisions are written before clients come, and ${formatCount(work.keys)} keys once more, in ${time}`;
  return [{ text }, ...(request.bumpMargin === undefined ? unkept(standing) : [])];
}

function left(standing: Standing, action: string): Remark[] {
  const { destinationRevision, missed = 0, work } = standing;
  const highest = highestRevision(standing) + missed;
  // The destination was not asked yet.
  if (destinationRevision === 0) return [];
  if (destinationRevision <= highest) {
    const { text } = judgeRevisions(highest, destinationRevision);
    return [{ code: 'DEST_REVISION_LOW', text: `${text}. What to do: ${action}` }];
  }
  if (work === undefined || !isNeeded(work)) return [];
  const text = `up to ${formatCount(work.keys)} keys at the destination have revisions that the source may have given to older versions of them: a compare by \`mod_revision\` may take old data for new. What to do: ${action}`;
  return [{ code: 'DEST_REVISION_LOW', text }];
}

/** Advises on work that will be skipped. Lifting the revision comes first: there is time while the source is in use. */
function remedy(
  { mayCompact }: Standing,
  work: RevisionWork,
  { bumpLimit }: PromotionRequest,
): string {
  const seconds = Math.ceil(secondsFor(work));
  const wait =
    seconds <= bumpLimit && mayCompact === false
      ? 'grant our user the role root at the destination, which compacting it takes'
      : `keep clients out for some ${formatCount(seconds)} s more, with --bump-limit=${2 * seconds}`;
  const lift =
    work.revisions === 0
      ? ''
      : 'raise it before, as "Lift the revision of a standby" in docs/procedures.md has it; or ';
  return `${lift}${wait}; or, after the cut-over, ${RESTART}`;
}

/** A source that was cut off from us, and not from its clients, may have gone on. */
function beyond(standing: Standing): Remark[] {
  const { destinationRevision } = standing;
  const most = highestRevision(standing) + unheard(standing);
  if (destinationRevision === 0 || destinationRevision > most) return [];
  const text = `if clients could write to the source after it fell silent here, it may have given out revisions up to some ${formatCount(most)}, and the destination's is ${formatCount(destinationRevision)}: then ${RESTART}`;
  return [{ code: 'DEST_REVISION_LOW', text }];
}

/** Without a compaction a watch from an old revision is fed from the destination's own past. */
function unkept({ mayCompact, destinationRevision, endedAt }: Standing): Remark[] {
  if (mayCompact !== false) return [];
  const revision = endedAt === undefined ? 'REVISION' : destinationRevision;
  const text = `our user may not compact the destination, so watches from an old revision are not refused there: run \`etcdctl compact ${revision}\` with the role root before clients come`;
  return [{ code: 'DEST_PERMISSION', text }];
}
