import { suggestGrace } from '../../client-apps/inherited-leases/grace.ts';
import { countEntriesBetween } from '../../base/model/position.ts';
import { formatCount, formatCountOf, formatEntries } from '../../base/util/units.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { MAY_KEEP_LOST_WRITES, missedWritesIssue } from '../../promotion/issues.ts';
import { findOptionBlockers } from '../../promotion/option-blockers.ts';
import type { Promotion } from '../../server/operations/promotion-queue.ts';
import { warnOfLead } from '../../promotion/source-revision.ts';
import type { PromotionRequest, PromotionVerdict } from '../../promotion/types.ts';
import { describeWait, isExposure } from '../../status/access-status.ts';
import { describeDoubt } from '../../status/audit-status.ts';
import { quote } from '../../etcd/wire/describe.ts';
import { compareRevisions } from '../guards/revisions.ts';
import { ephemeralWarnings } from './ephemeral-keys.ts';
import type { ReadinessFacts } from './facts.ts';
import { lockWarnings } from './lock-keys.ts';
import { reportedLead, revisionWarnings, unapplied } from './revisions.ts';

/** Restoring a lease's TTL takes three requests: a lookup, a revoke and a grant. */
const REQUESTS_PER_LEASE = 3;
/** Number of characters of a key that a message shows. */
const KEY_CHARACTERS = 80;

/**
 * Counts the entries that the source reported as committed, but that did not arrive in time. All
 * three values are source indexes: `sourceCommitted` is the source's own commit index, `committed`
 * the last committed entry that this instance has, and `confirmed` the last one written to the
 * destination. `confirmed` can be the higher of those two if another instance wrote it.
 */
function missingEntries({ sourceCommitted, committed, confirmed }: ReadinessFacts): number {
  return countEntriesBetween(Math.max(committed, confirmed), sourceCommitted);
}

/**
 * Decides from the collected facts whether the destination can be promoted. Lists the blockers and
 * the warnings. Blockers are named `hindrances` in the JSON output, which must stay compatible.
 */
export function evaluatePromotion(
  facts: ReadinessFacts,
  request: PromotionRequest,
): PromotionVerdict {
  const hindrances = findBlockers(facts, request);
  return {
    ready: hindrances.length === 0,
    hindrances,
    warnings: [
      ...startWarnings(facts),
      ...(facts.isFull
        ? [
            {
              text: 'the standby has reached its quota, so it will first be compacted and defragmented',
            },
          ]
        : []),
      ...(request.rehearsal ? [] : lossWarnings(facts, request)),
      ...(request.rehearsal ? [] : contradictionWarnings(facts)),
      ...missedWriteWarnings(facts),
      ...revisionWarnings(facts, request),
      ...lockWarnings(facts.lockKeys),
      ...(request.rehearsal ? [] : ephemeralWarnings(facts.ephemeralKeys)),
      ...changedKeyWarnings(facts, request),
      ...doubtWarnings(facts, request),
      ...unappliedAuthWarnings(facts),
      ...(request.rehearsal ? skippedTtlWarnings : raisedTtlWarnings)(facts, request),
      ...graceWarnings(facts),
      ...graceAdvice(facts, request),
    ],
  };
}

/** True if the source has acknowledged writes that the destination will not get. */
export function isLossKnown(facts: ReadinessFacts): boolean {
  const lacking = facts.lateWrites + missingEntries(facts) + reportedLead(facts);
  return lacking > 0 || (facts.diverged ?? facts.refutation) !== undefined;
}

/** Sums up what the promotion means for the source's clients. */
export function outcomeForClients(
  facts: ReadinessFacts,
  request: PromotionRequest,
): Promotion['mirror'] {
  if (facts.hasRevisions === false) return 'migration';
  const isLow = revisionWarnings(facts, request).some(({ code }) => code === 'DEST_REVISION_LOW');
  const isHigh = compareRevisions(facts.revision, facts.destinationRevision).state === 'high';
  const revisions = isLow ? 'low' : isHigh ? 'high' : 'raised';
  return { revisions, tokens: facts.tokens, lockKey: facts.lockKeys?.example };
}

/** Returns the blocker that --accept-loss does not lift, if any. /status asks this too. */
export function findFailoverBlocker(
  facts: Pick<ReadinessFacts, 'alarm' | 'isConsistent' | 'isWriteFailing' | 'canFinishUndo'> &
    Partial<Pick<ReadinessFacts, 'held'>>,
): PromotionIssue | undefined {
  if (facts.alarm !== undefined) return facts.alarm;
  const wait = describeWait(facts.held ?? []);
  if (wait !== undefined) return { code: 'AUTH_HELD', text: wait };
  if (facts.isWriteFailing)
    return { code: 'DEST_UNREACHABLE', text: 'the standby is not accepting writes' };
  if (facts.isConsistent || facts.canFinishUndo) return undefined;
  return {
    code: 'PROMOTE_INCONSISTENT',
    text: 'the standby does not match any single revision of the primary: it has received no data yet, or only part of a snapshot or a large entry',
  };
}

/** --accept-loss does not lift this either: it accepts missing writes, and not a test's. */
export function findChainBlocker({
  isSourceRehearsing,
}: Pick<ReadinessFacts, 'isSourceRehearsing'>): PromotionIssue | undefined {
  if (!isSourceRehearsing) return undefined;
  return {
    code: 'PROMOTE_INCONSISTENT',
    text: "the primary is another pair's standby in a rehearsal, so this standby has the test's writes: end that rehearsal. If the primary is lost, stop etcd-syncer, and run `etcd-syncer promote --accept-loss --standby-only`",
  };
}

function findBlockers(facts: ReadinessFacts, request: PromotionRequest): PromotionIssue[] {
  const { isSourceAnswering, lateWrites, differences } = facts;
  // A real promotion waits for a failing write, since the operator may be repairing the standby.
  // It has also finished an undo by now, if it can.
  const blocker = findFailoverBlocker(
    request.dryRun ? facts : { ...facts, isWriteFailing: false, canFinishUndo: false },
  );
  const found = [blocker, findChainBlocker(facts)].filter(each => each !== undefined);
  // Nothing else is assessed after an alarm was found.
  if (facts.alarm !== undefined) return found;
  if (facts.diverged !== undefined && !request.acceptLoss) {
    const text = `${facts.diverged}: the primary's history has diverged from the standby's. --accept-loss promotes the data from before the divergence`;
    found.push({ code: 'SOURCE_HISTORY_DIVERGED', text });
  } else if (!isSourceAnswering && !request.acceptLoss) {
    found.push(
      facts.noLearnerReason ?? {
        code: 'PROMOTE_SOURCE_SILENT',
        text: 'the primary did not report its position; if it is down for good, use --accept-loss',
      },
    );
  }
  if (isSourceAnswering && missingEntries(facts) > 0 && !request.acceptLoss) {
    found.push({
      code: 'PROMOTE_BEHIND',
      text: `${formatEntries(missingEntries(facts))} that the primary has committed did not arrive: see the recent errors in \`etcd-syncer status\` for the cause`,
    });
  }
  if (facts.doubt !== undefined && !request.acceptLoss && !request.rehearsal) {
    const text = `${describeDoubt(facts.doubt)}: wait until etcd-syncer has repaired it, or use --accept-loss`;
    found.push({ code: 'STANDBY_DIFFERS', text });
  }
  if (facts.refutation !== undefined && !request.acceptLoss && !request.rehearsal)
    found.push({
      code: 'STANDBY_SOURCE_DIVIDED',
      text: `${facts.refutation}, or use --accept-loss`,
    });
  if (lateWrites > 0 && !request.acceptLoss) {
    found.push({
      code: 'PROMOTE_SOURCE_WRITTEN',
      text: `the primary is still receiving writes (${describeWrites(facts)}): stop its clients first`,
    });
  }
  if (request.rehearsal && !isSourceAnswering)
    found.push({
      code: 'PROMOTE_SOURCE_SILENT',
      text: 'a rehearsal needs a primary that responds',
    });
  if (request.rehearsal && facts.mayCompact === false) {
    const text =
      'ending a rehearsal saves a snapshot of the standby, which needs the root role for --dest-user';
    found.push({ code: 'DEST_PERMISSION', text });
  }
  if (differences !== undefined && differences > 0) {
    found.push({
      code: 'PROMOTE_DIFFERENT',
      text: `the comparison found ${formatCountOf(differences, 'difference')}`,
    });
  }
  // Raising the destination's revision takes one write per revision. `rates.revisions` is the
  // measured number of such writes per second.
  const { revisions = 0, rates } = facts.work ?? {};
  const bumpSeconds = Math.ceil(revisions / (rates?.revisions ?? revisions));
  return [...found, ...findOptionBlockers(request, { mayCompact: facts.mayCompact, bumpSeconds })];
}

/**
 * Describes the writes that the source received while it should have been idle, by the start of
 * their keys, which usually identifies the client.
 */
function describeWrites({ lateWrites, lateKeys = [] }: ReadinessFacts): string {
  const count = lateWrites === 1 ? '1 write' : `${formatCount(lateWrites)} writes`;
  const keys = lateKeys.map(key => quote(key.slice(0, KEY_CHARACTERS)));
  if (keys.length === 0) return count;
  return `${count}, ${lateWrites > keys.length ? 'the last ' : ''}to ${keys.join(', ')}`;
}

/** `isWriting` is true while etcd-syncer replicates. It says nothing about client writes. */
function startWarnings(facts: ReadinessFacts): PromotionIssue[] {
  const { isSourceAnswering, isWriting, isInRehearsal } = facts;
  if (isInRehearsal)
    return [
      {
        text: "a failover first saves and discards the rehearsal's writes, and applies the primary's since then. Stop the test's clients first, or they will write to the new primary",
      },
    ];
  if (isWriting || !isSourceAnswering) return [];
  return [
    {
      text: 'replication is not running: the promotion will first connect to the primary and catch up',
    },
  ];
}

function lossWarnings(
  facts: ReadinessFacts,
  { acceptLoss, skipCompaction }: PromotionRequest,
): PromotionIssue[] {
  const { isSourceAnswering, lateWrites, msSinceCaughtUp, received, committed, endedAt } = facts;
  if (!acceptLoss) return [];
  const found: PromotionIssue[] = [];
  if (facts.refutation !== undefined) {
    const text =
      "the standby has been following a member of the primary whose data differs from the majority's, so it may lack writes";
    found.push({ code: 'STANDBY_SOURCE_DIVIDED', text });
  }
  if (facts.diverged !== undefined) {
    const text = `the primary's history has diverged (${facts.diverged}): the standby has the earlier history up to revision ${facts.revision}, and none of the writes since`;
    found.push({ code: 'SOURCE_HISTORY_DIVERGED', text });
  } else if (!isSourceAnswering && facts.lost !== 0) {
    // A process that only finds the promotion's record has not looked the time up.
    const unknown =
      endedAt === undefined ? '; it is not known when replication was last caught up' : '';
    const since =
      msSinceCaughtUp === undefined
        ? unknown
        : `; replication was last known to be caught up ${Math.round(msSinceCaughtUp / 1_000)} s ${endedAt === undefined ? 'ago' : 'before the promotion'}`;
    const text = `any writes that the primary acknowledged but never sent are lost${since}`;
    found.push({ kind: 'possible-loss', text });
  }
  if (missingEntries(facts) > 0) {
    found.push({
      text: `${formatEntries(missingEntries(facts))} that the primary has committed never arrived: those writes are lost`,
    });
  }
  if (lateWrites > 0) {
    found.push({
      text: 'the primary was still receiving writes: those after the end of replication are lost',
    });
  }
  if (skipCompaction && found.length > 0 && facts.hasRevisions !== false)
    found.push(MAY_KEEP_LOST_WRITES);
  // `received` is the last index received from the source, and `endedAt` the index at which
  // replication ended.
  const count = unapplied(facts);
  const areOtherTenants = facts.lost === 0 && facts.missed !== 0;
  // --standby-only records entry 0 if the position is unknown.
  if (count > 0 && !areOtherTenants && endedAt !== 0) {
    found.push({
      kind: 'accepted-cost',
      text: `entries ${(endedAt ?? committed) + 1} to ${received} were received but not applied: they are not known to be committed, or arrived after replication ended`,
    });
  }
  return found;
}

/** Covers a primary that no longer responds, and one in which neither side has a majority. */
function contradictionWarnings({ isContradicted, refutation }: ReadinessFacts): PromotionIssue[] {
  if (!isContradicted || refutation !== undefined) return [];
  const text =
    "the standby has been following a member of the primary whose data differs from another member's, so it may lack writes";
  return [{ code: 'STANDBY_SOURCE_DIVIDED', text }];
}

function missedWriteWarnings(facts: ReadinessFacts): PromotionIssue[] {
  const { missed = 0, lost = missed, reported, isInRehearsal, revision } = facts;
  const text = reported && warnOfLead(reported, isInRehearsal ? 0 : revision);
  if (text !== undefined) return [{ text }];
  if (lost === 0) return [];
  return [missedWritesIssue(lost)];
}

function changedKeyWarnings(
  { changedKeys }: ReadinessFacts,
  { dryRun }: PromotionRequest,
): PromotionIssue[] {
  if (changedKeys === undefined) return [];
  const advice = ': `etcd-syncer check --repair` restores them if the primary responds';
  return [{ code: 'CHECK_DIFFERENT', text: changedKeys + (dryRun ? advice : '') }];
}

function doubtWarnings({ doubt }: ReadinessFacts, request: PromotionRequest): PromotionIssue[] {
  if (doubt === undefined || !(request.acceptLoss || request.rehearsal)) return [];
  return [{ code: 'STANDBY_DIFFERS', text: describeDoubt(doubt) }];
}

/** `held` lists the changes to users and roles that were not applied to the destination. */
function unappliedAuthWarnings({ held }: ReadinessFacts): PromotionIssue[] {
  const isBlocker = describeWait(held) !== undefined;
  return held
    .filter(item => !(isBlocker && isExposure(item)))
    .map(({ code, what }) => ({
      code,
      text:
        code === 'AUTH_HELD'
          ? what
          : `${what} was not copied: its clients cannot log in, and a gateway with that login may stay on the old primary. See \`etcd-syncer auth held\``,
    }));
}

/**
 * Warns about leases whose TTL replication has raised to --lease-ttl-floor. Before replication ends
 * it describes what will be done, and afterwards what was not done.
 */
function raisedTtlWarnings(
  { leasesRaised: count, endedAt, rates }: ReadinessFacts,
  request: PromotionRequest,
): PromotionIssue[] {
  if (count === 0) return [];
  const raised = `${formatCountOf(count, 'lease')} ${count === 1 ? 'has' : 'have'} a longer TTL at the standby than at the primary (--lease-ttl-floor)`;
  const consequence =
    "an owner's failure is detected that much later, so have clients take new leases, or restart them";
  if (endedAt !== undefined) return [{ text: `${raised}: ${consequence}` }];
  const { leaseLimit } = request;
  if (leaseLimit === 0)
    return [
      {
        text: `${raised}, and --lease-limit=0 leaves ${count === 1 ? 'it' : 'them'} unchanged: ${consequence}`,
      },
    ];
  const restoring = `${raised}: ${count === 1 ? 'its original TTL' : 'their original TTLs'} will be restored before clients can switch`;
  if (rates === undefined) {
    return [{ text: `${restoring}, for as many as fit into ${leaseLimit} s (--lease-limit)` }];
  }
  // `rates.revisions`, single writes per second, serves as the estimate for lease requests too.
  const seconds = Math.ceil((REQUESTS_PER_LEASE * count) / rates.revisions);
  if (seconds <= leaseLimit) return [{ text: `${restoring}, which takes about ${seconds} s` }];
  const fitting = formatCount(Math.floor((leaseLimit * rates.revisions) / REQUESTS_PER_LEASE));
  const text = `${raised}, and only about ${fitting} fit into --lease-limit (${leaseLimit} s). Restoring all would take about ${seconds} s. The rest expire later, so have their clients take new leases, or restart them`;
  return [{ text }];
}

function skippedTtlWarnings(
  { leasesRaised: count }: ReadinessFacts,
  { leaseLimit }: PromotionRequest,
): PromotionIssue[] {
  if (count === 0 || leaseLimit === 0) return [];
  const text = `the measured time leaves out restoring the primary's TTL of ${formatCountOf(count, 'lease')}, for which a real failover takes up to ${leaseLimit} s (--lease-limit): \`etcd-syncer promote --dry-run\` estimates it outside a rehearsal`;
  return [{ text }];
}

function graceAdvice(facts: ReadinessFacts, request: PromotionRequest): PromotionIssue[] {
  if (facts.isSourceAnswering || facts.leasesRaised === 0 || facts.endedAt !== undefined) return [];
  return suggestGrace(request, facts.msSinceCaughtUp).map(text => ({ text }));
}

function graceWarnings({ leasesCutShort: count }: ReadinessFacts): PromotionIssue[] {
  if (count === 0) return [];
  const text = `${formatCountOf(count, 'lease')} will expire before --lease-grace is over: without a keepalive, a lease lasts for the --lease-ttl-floor that it was granted with`;
  return [{ text }];
}
