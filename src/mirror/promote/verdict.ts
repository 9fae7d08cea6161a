import { stepsBetween } from '../../base/model/position.ts';
import { formatCount, formatEntries } from '../../base/util/units.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { PromotionRequest, Remark, Standing, Verdict } from '../../server/promotion/types.ts';
import { revisionRemarks, unapplied } from './revisions.ts';

/** A lease takes three requests: it is looked at, revoked, and granted anew. */
const REQUESTS_OF_A_LEASE = 3;
/** Characters of a key that a message shows. */
const KEY_CHARACTERS = 80;

/**
 * Entries that the source said to have committed, and that did not come while they were waited for. What the
 * destination has may have come by another replica.
 */
function missing({ sourceCommitted, committed, confirmed }: Standing): number {
  return stepsBetween(Math.max(committed, confirmed), sourceCommitted);
}

/** Decides whether the destination can be cut over to, and lists hindrances and warnings. Pure. */
export function judge(standing: Standing, request: PromotionRequest): Verdict {
  const hindrances = hindrancesOf(standing, request);
  return {
    ready: hindrances.length === 0,
    hindrances,
    warnings: [
      ...startWarnings(standing),
      ...lossWarnings(standing, request),
      ...missedWarnings(standing),
      ...revisionRemarks(standing, request),
      ...heldWarnings(standing),
      ...raisedWarnings(standing, request),
      ...graceWarnings(standing),
    ],
  };
}

function hindrancesOf(standing: Standing, request: PromotionRequest): Remark[] {
  const { isSourceAnswering, lateWrites, isWhole, differences } = standing;
  const found: Remark[] = [];
  if (!isWhole) {
    found.push({
      code: 'PROMOTE_INCONSISTENT',
      text: 'the destination stands at no single revision of the source: nothing of it has come yet, or a snapshot or a large entry only in part',
    });
  }
  if (standing.diverged !== undefined && !request.acceptLoss) {
    const text = `${standing.diverged}: the source has another history than the destination. --accept-loss promotes what it had before`;
    found.push({ code: 'SOURCE_HISTORY_DIVERGED', text });
  } else if (!isSourceAnswering && !request.acceptLoss) {
    found.push(
      standing.seatless ?? {
        code: 'PROMOTE_SOURCE_SILENT',
        text: 'the source does not say where it stands; if it is dead, run this with --accept-loss',
      },
    );
  }
  if (isSourceAnswering && missing(standing) > 0 && !request.acceptLoss) {
    found.push({
      code: 'PROMOTE_BEHIND',
      text: `${formatEntries(missing(standing))} that the source has committed did not come: the last errors in \`etcd-syncer status\` say why`,
    });
  }
  if (lateWrites > 0 && !request.acceptLoss) {
    found.push({
      code: 'PROMOTE_SOURCE_WRITTEN',
      text: `the source was written to while it was looked at (${describeWrites(standing)}): stop its clients first`,
    });
  }
  if (differences !== undefined && differences > 0) {
    found.push({
      code: 'PROMOTE_DIFFERENT',
      text: `the comparison found ${differences} differences`,
    });
  }
  if (standing.mayCompact === false && request.bumpMargin !== undefined) {
    found.push({
      code: 'DEST_PERMISSION',
      text: 'our user may not compact the destination, which --bump-revision needs: grant it the role root there',
    });
  }
  const { revisions = 0, rates } = standing.work ?? {};
  const seconds = Math.ceil(revisions / (rates?.revisions ?? revisions));
  if (request.bumpMargin !== undefined && seconds > request.bumpLimit) {
    const text = `raising the revision would take some ${seconds} s, --bump-limit is ${request.bumpLimit} s`;
    found.push({ code: 'PROMOTE_BUMP_TOO_FAR', text });
  }
  return found;
}

/** Names late writes by the beginnings of their keys, which mostly tell who has written. */
function describeWrites({ lateWrites, lateKeys = [] }: Standing): string {
  const count = lateWrites === 1 ? '1 write' : `${formatCount(lateWrites)} writes`;
  const keys = lateKeys.map(key => quote(key.slice(0, KEY_CHARACTERS)));
  if (keys.length === 0) return count;
  return `${count}, ${lateWrites > keys.length ? 'the last ' : ''}to ${keys.join(', ')}`;
}

function startWarnings({ isSourceAnswering, isWriting }: Standing): Remark[] {
  if (isWriting || !isSourceAnswering) return [];
  return [{ text: 'nobody replicates at the moment: the seat is taken, and caught up, first' }];
}

function lossWarnings(standing: Standing, { acceptLoss }: PromotionRequest): Remark[] {
  const { isSourceAnswering, lateWrites, sinceLevelMs, received, committed, endedAt } = standing;
  if (!acceptLoss) return [];
  const found: Remark[] = [];
  if (standing.diverged !== undefined) {
    const text = `the source has another history by now (${standing.diverged}): the destination is what it was before that, at its revision ${standing.revision}, and has nothing that was written to it since`;
    found.push({ code: 'SOURCE_HISTORY_DIVERGED', text });
  } else if (!isSourceAnswering) {
    const since =
      sinceLevelMs === undefined
        ? '; nothing tells when all that it had was here'
        : `; all that it had was known to be here ${Math.round(sinceLevelMs / 1_000)} s ago`;
    found.push({ text: `what the source acknowledged and never sent here is lost${since}` });
  }
  if (missing(standing) > 0) {
    found.push({
      text: `${formatEntries(missing(standing))} that the source has committed never came: that is lost`,
    });
  }
  if (lateWrites > 0) {
    found.push({ text: 'the source is still written to: what comes from now on is lost' });
  }
  const count = unapplied(standing);
  if (count > 0) {
    found.push({
      text: `entries ${(endedAt ?? committed) + 1} to ${received} were received and are not applied: nothing tells that the source acknowledged them, or they came after the end`,
    });
  }
  return found;
}

function missedWarnings({ missed = 0 }: Standing): Remark[] {
  if (missed === 0) return [];
  const text = `the source took ${missed} more writes before the seat was given up: they are not here (leases that ended there may count, too)`;
  return [{ text }];
}

function heldWarnings({ held }: Standing): Remark[] {
  return held.map(({ code, what }) => ({ code, text: what }));
}

/** Warns of leases with raised TTLs: before replication ends, what will be done; afterwards, what was not done. */
function raisedWarnings(
  { leasesRaised: count, endedAt, rates }: Standing,
  request: PromotionRequest,
): Remark[] {
  if (count === 0) return [];
  const raised = `${formatCount(count)} leases live longer at the destination than at the source (--lease-ttl-floor)`;
  const late =
    'the death of an owner is noticed that much later: have clients take new leases, or restart them';
  if (endedAt !== undefined) return [{ text: `${raised}: ${late}` }];
  const { leaseLimit } = request;
  if (leaseLimit === 0) return [{ text: `${raised}, and --lease-limit=0 leaves them so: ${late}` }];
  const back = `${raised}: they get their own TTLs back before clients come`;
  if (rates === undefined) {
    return [{ text: `${back}, as many as can be done in ${leaseLimit} s (--lease-limit)` }];
  }
  const seconds = Math.ceil((REQUESTS_OF_A_LEASE * count) / rates.revisions);
  if (seconds <= leaseLimit) return [{ text: `${back}, in some ${seconds} s` }];
  const fitting = formatCount(Math.floor((leaseLimit * rates.revisions) / REQUESTS_OF_A_LEASE));
  const text = `${back}, some ${fitting} of them within --lease-limit (${leaseLimit} s). For all it takes some ${seconds} s. Of the others ${late}`;
  return [{ text }];
}

function graceWarnings({ leasesCutShort: count }: Standing): Remark[] {
  if (count === 0) return [];
  const text = `${count} leases end before --lease-grace is over: without a refresh they live there for the --lease-ttl-floor of when they were granted, or their own TTL if it is longer`;
  return [{ text }];
}
