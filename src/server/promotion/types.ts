import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { PromotionStep } from '../../base/model/promotion-step.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { formatCount } from '../../base/util/units.ts';
import type { LeaseReport } from '../../clusters/inherited-leases/report.ts';
import { type NotServing, warnOfNotServing } from '../../clusters/serving.ts';
import {
  BUMP_LIMIT_SECONDS,
  EXPLICIT_BUMP_LIMIT_SECONDS,
  LEASE_LIMIT_SECONDS,
} from '../../config/options/promotion.ts';
import type { Restart, TokenStatus } from '../restarts/types.ts';
import type { CopierStatus } from '../status/fields/copier-status.ts';

/*
 * The request and status of a promotion, which ends replication and makes the destination writable.
 * Mirror mode has two extra tasks. It raises ("bumps") the destination's revision above the
 * source's, so that clients never see revisions go back. And it restores the TTLs of leases, which
 * were raised during replication so that they would not expire at the destination.
 */

/** The operator's options for a promotion. */
export interface PromotionRequest {
  /** Only report whether the promotion is possible. */
  readonly dryRun: boolean;
  /**
   * Accept that the last acknowledged writes may be lost, because the source is down or still
   * receiving writes.
   */
  readonly acceptLoss: boolean;
  /** Compare with the source before replication ends. */
  readonly check: boolean;
  /**
   * Raise the destination's revision above the source's by this margin, or refuse to promote;
   * undefined = raise it above the source's unless that takes too long.
   */
  readonly bumpMargin: number | undefined;
  /** Time limit for raising the revision, in seconds. */
  readonly bumpLimit: number;
  /** Extra seconds that leases get beyond their TTLs. */
  readonly leaseGrace: number;
  /** If any are given, only leases with a key under one of these get the grace. */
  readonly leaseGracePrefixes?: readonly string[];
  /**
   * Time limit for restoring the leases' original TTLs, in seconds. Clients wait during that time.
   */
  readonly leaseLimit: number;
  /** Replica mode: do not cancel the watches that are open at the standby during a failover. */
  readonly keepWatches?: boolean;
  /** Do not compact, so that watches continue. A watcher may then keep a write that was lost. */
  readonly skipCompaction?: boolean;
  /** A failover that keeps following the source, and can be undone. It implies `acceptLoss`. */
  readonly rehearsal?: boolean;
  /** --cluster-id, in hex: confirms a failover at a standby that has lost the proof of its rehearsal. */
  readonly standbyId?: string;
  /** See FINISH_REQUEST. */
  readonly isPlaceholder?: true;
}

export type ShownStep = PromotionStep | 'ending the rehearsal';

export function shownStep({ step, ends_rehearsal }: PromotionStatus): ShownStep {
  return ends_rehearsal ? 'ending the rehearsal' : step;
}

const STEP_LABELS: Readonly<Partial<Record<ShownStep, string>>> = {
  'asking the source': 'querying the primary',
  draining: 'applying the last writes',
  checking: 'checking the standby',
  measuring: 'measuring the write rate',
  'writing keys once more': 'rewriting keys',
  'giving leases their own lifetimes': 'restoring lease TTLs',
  'ending our keepalives': 'restoring lease TTLs',
  'settling leases': 'waiting for clients to renew their leases',
};

/** Returns the text to display for a step. The step names themselves are released JSON values. */
export function describeStep(step: ShownStep): string {
  return STEP_LABELS[step] ?? step;
}

/** The highest revision that has been seen at the client ports of a source that the learner has lost. */
export interface RevisionReport {
  readonly revision: number;
  /** False if the revision is known only from earlier in the outage. */
  readonly responds: boolean;
}

/** A blocker or a warning, with advice on what to do. */
export interface PromotionIssue {
  /** undefined = the issue has no code in the error catalogue. */
  readonly code?: ErrorCode;
  readonly text: string;
}

/** Part of the warning that counts the lost writes, which a report makes its headline. */
export const MISSED_WRITES = 'than the standby received';

/** Begins the warning about a failover's loss in mirror mode. A report states that loss only once. */
export const UNSENT_WRITES = 'any writes that the primary acknowledged but never sent are lost';
/** Follows the range of entries in the warning about them. */
export const NOT_APPLIED =
  'were received but not applied: they are not known to be committed, or arrived after replication ended';

export interface PromotionVerdict {
  readonly ready: boolean;
  /**
   * The blockers: reasons why the promotion cannot proceed. The field name is part of the JSON
   * output.
   */
  readonly hindrances: readonly PromotionIssue[];
  /** Issues that do not block the promotion. */
  readonly warnings: readonly PromotionIssue[];
}

/** The destination's write rates, per second. */
export interface WriteRates {
  /** Single writes, each of which creates one revision. */
  readonly revisions: number;
  /** Keys written in batches. */
  readonly keys: number;
}

/** The work needed so that no client mistakes a source revision for a destination revision. */
export interface RevisionWork {
  /** Revisions to advance by, at one write each. */
  readonly revisions: number;
  /** Upper bound on the keys that must then be rewritten. */
  readonly keys: number;
  /**
   * True if the destination can still be read at revisions that the source may have used, and so
   * needs compacting.
   */
  readonly hasOldRevisions: boolean;
  /** undefined = not measured, because there is almost no work. */
  readonly rates: WriteRates | undefined;
}

/**
 * What is known about the source and the destination, from which a promotion's blockers and
 * warnings are derived.
 */
export interface PromotionFacts {
  readonly isSourceAnswering: boolean;
  /**
   * A fixable reason why there is no learner through which to query the source; undefined = there
   * is one, or the source is not responding.
   */
  readonly noLearnerReason?: PromotionIssue | undefined;
  /**
   * Evidence that the source's history has diverged from the destination's, as after a restore;
   * undefined = there is none.
   */
  readonly diverged?: string | undefined;
  /**
   * True if replication is running. Otherwise only local data can reach the destination, unless
   * etcd-syncer first rejoins the source.
   */
  readonly isWriting: boolean;
  /** Client writes that the source committed while the promotion was checking that it is idle. */
  readonly lateWrites: number;
  /** A sample of the keys that those writes changed, if known. */
  readonly lateKeys?: readonly ByteString[];
  /**
   * Milliseconds since the last message from the source; undefined = this process has received
   * none.
   */
  readonly silentMs: number | undefined;
  /**
   * Milliseconds since etcd-syncer was last known to have everything that the source had committed;
   * undefined = unknown.
   */
  readonly msSinceCaughtUp: number | undefined;
  /** Describes the replicated keys that another client has changed at the destination, if any. */
  readonly changedKeys?: string | undefined;
  /** See `Checkpoint.doubt`. */
  readonly doubt?: string | undefined;
  /** The source's recent commit rate, in entries per second; undefined = unknown. */
  readonly sourceRate?: number | undefined;
  /**
   * The commit index that the source reported when queried, or before it stopped responding; 0 = it
   * reported none.
   */
  readonly sourceCommitted: number;
  /** The last index received from the source. */
  readonly received: number;
  /** The last received index that is known to be committed. */
  readonly committed: number;
  /** The last source index that the destination has confirmed. */
  readonly confirmed: number;
  /**
   * The highest source revision according to the record that a promotion stores when it ends
   * replication; undefined = there is no record yet.
   */
  readonly recordedHighestRevision?: number | undefined;
  /** The index at which replication ended; undefined = it has not ended. */
  readonly endedAt: number | undefined;
  /**
   * Writes that the source accepted between the end of replication and the learner's removal;
   * undefined = unknown.
   */
  readonly missed: number | undefined;
  /** How many of those may be in the pair's scope; undefined = all of them. */
  readonly lost?: number | undefined;
  /** In a dry run, the revision at the client ports of a source that did not answer the learner. */
  readonly reported?: RevisionReport | undefined;
  /** In a dry run, `work` together with the writes that pass the reported revision. */
  readonly totalWork?: RevisionWork | undefined;
  /** The source revision that the destination's data corresponds to. */
  readonly revision: number;
  /**
   * False for a source without revisions, in which case the destination's revision is raised only
   * on request.
   */
  readonly hasRevisions?: boolean;
  /** The destination's own revision; 0 = not read yet. */
  readonly destinationRevision: number;
  /**
   * False while the destination has no data from the source, or only part of a snapshot or an
   * entry.
   */
  readonly isConsistent: boolean;
  /** True if an undo is incomplete, and the local data is enough to finish it. */
  readonly canFinishUndo?: boolean;
  /** The work needed to raise the destination's revision above the source's; undefined = not estimated. */
  readonly work?: RevisionWork | undefined;
  /** How long the work after the end of replication took. `msSinceCaughtUp` does not include it. */
  readonly preparationMs?: number;
  /** True if `work` passes all of `unseenRevisions`, although they exceed the usual margin. */
  readonly coversOutage?: boolean;
  /** Set after replication has ended: true if the revision is being raised or has been. */
  readonly isRaised?: boolean;
  /** True while replication retries a write that the destination has not accepted. */
  readonly isWriteFailing?: boolean;
  /** The alarm that makes the destination reject writes, if any. */
  readonly alarm?: PromotionIssue | undefined;
  /** True if the destination user may compact; undefined = not checked. */
  readonly mayCompact?: boolean | undefined;
  /** The number of differences that the comparison found; undefined = no comparison was made. */
  readonly differences: number | undefined;
  /** Auth changes that were not applied to the destination, each with its error code. */
  readonly held: readonly { readonly code: ErrorCode; readonly what: string }[];
  /** The number of leases whose TTL is higher at the destination than at the source. */
  readonly leasesRaised: number;
  /** The destination's write rates; undefined = not measured. */
  readonly rates?: WriteRates | undefined;
  /** The number of leases that will expire at the destination before --lease-grace has elapsed. */
  readonly leasesCutShort: number;
  readonly tokens?: TokenStatus | undefined;
  readonly lockKeys?: LockKeys | undefined;
  readonly ephemeralKeys?: KeySample | undefined;
  /** True if the destination holds a rehearsal's data. */
  readonly isInRehearsal?: boolean;
  /** True if a rehearsal's test has filled the quota, which the failover will free. */
  readonly isFull?: boolean;
}

export interface KeySample {
  readonly count: number;
  readonly examples: readonly string[];
}

/** Part of the warning about the keys that expire after a migration. */
export const EPHEMERAL_IN_ZOOKEEPER = 'ephemeral in ZooKeeper';

/** The destination's keys that are named like those of etcd's locks and elections. */
export interface LockKeys {
  readonly count: number;
  readonly example: string;
}

/** The state of a promotion, as shown in /status and by `promote --json`. */
export interface PromotionStatus extends PromotionVerdict, LeaseReport {
  readonly step: PromotionStep;
  readonly progress?: StepProgress | undefined;
  /** Replica mode: present while a failover's first step waits for a rehearsal to be undone. */
  readonly ends_rehearsal?: true | undefined;
  readonly dry_run: boolean;
  /** Present for a rehearsal and its dry run. */
  readonly rehearsal?: true | undefined;
  /** The options in effect that differ from the defaults, as flags. */
  readonly options?: readonly string[] | undefined;
  /** The source's cluster ID, in hex. */
  readonly cluster_id: string;
  /** The destination's endpoints, separated by commas. */
  readonly destination: string;
  /** In replica mode, where `destination` has peer URLs: the standby's client URLs, if known. */
  readonly client_urls?: readonly string[] | undefined;
  /** The members that served no reads when clients could switch, if there were any. */
  readonly not_serving?: readonly NotServing[] | undefined;
  readonly source_answers: boolean;
  readonly source_silent_seconds?: number | undefined;
  readonly received: number;
  readonly committed: number;
  readonly confirmed: number;
  /**
   * Entries received but not applied: they are not known to be committed, or came after replication
   * ended.
   */
  readonly unapplied: number;
  readonly revision: number;
  readonly highest_revision: number;
  readonly destination_revision: number;
  /** Replica mode: in the dry run of a failover. */
  readonly revisions_to_skip?: number | undefined;
  /** ISO 8601. A rehearsal sets this and `complete` too, so read them through `outcomeOf`. */
  readonly promoted_at?: string | undefined;
  /**
   * True if no write that the source acknowledged before the learner's removal is missing. Unset
   * until clients can switch, so its presence signals that they can.
   */
  readonly complete?: boolean | undefined;
  /**
   * True if the promotion had completed before this request. Nothing has been replicated since
   * then.
   */
  readonly promoted_before?: boolean | undefined;
  /** What became of the learner: it was removed, or the operator still has to remove it. */
  readonly seat?: string | undefined;
  /** The time from the start of the promotion until clients could switch. */
  readonly seconds?: number | undefined;
  /** Present once clients can switch, and at the end of a dry run. Not for a rehearsal or ZooKeeper. */
  readonly restarts?: readonly Restart[] | undefined;
  /** Where --lease-grace does not fit the known leases. */
  readonly grace_warnings?: readonly string[] | undefined;
  /** The other etcd-syncers that write to the primary. */
  readonly copiers?: readonly CopierStatus[] | undefined;
  readonly error?: { readonly code: string; readonly message: string } | undefined;
}

/** The progress of a long step, as shown in /status. */
export interface StepProgress {
  readonly done: number;
  readonly total: number;
  /** undefined = no estimate yet. */
  readonly seconds_left?: number;
  readonly stalled?: true;
}

/** Formats progress as "40,000 of 100,000, 6 s left". */
export function describeStepProgress({
  done,
  total,
  seconds_left: left,
  stalled,
}: StepProgress): string {
  const text = `${formatCount(done)} of ${formatCount(total)}`;
  if (stalled) return `${text}, stalled`;
  return left === undefined ? text : `${text}, ${left} s left`;
}

/** Returns the default for --bump-limit. */
export function defaultBumpLimit(bumpMargin: number | undefined): number {
  return bumpMargin === undefined ? BUMP_LIMIT_SECONDS : EXPLICIT_BUMP_LIMIT_SECONDS;
}

/**
 * Returns the command line for a request. Two requests with the same command line are equivalent.
 */
export function promoteCommandLine(request: PromotionRequest): string {
  const { dryRun, acceptLoss, check } = request;
  return [
    'etcd-syncer promote',
    ...(dryRun ? ['--dry-run'] : []),
    ...(request.rehearsal ? ['--rehearsal'] : acceptLoss ? ['--accept-loss'] : []),
    ...(check ? ['--check'] : []),
    ...optionFlags(request),
    ...(request.standbyId === undefined ? [] : [`--cluster-id=${request.standbyId}`]),
  ].join(' ');
}

/** Returns the flags for the options that can be stored, where they differ from the defaults. */
export function optionFlags(request: PromotionRequest): string[] {
  const { bumpMargin, bumpLimit, leaseGrace, leaseLimit } = request;
  return [
    ...(bumpMargin === undefined ? [] : [`--bump-revision=${bumpMargin}`]),
    ...(bumpLimit === defaultBumpLimit(bumpMargin) ? [] : [`--bump-limit=${bumpLimit}`]),
    ...(leaseGrace === 0 ? [] : [`--lease-grace=${leaseGrace}`]),
    ...(request.leaseGracePrefixes ?? []).map(key => `--lease-grace-prefix=${shellQuote(key)}`),
    ...(leaseLimit === LEASE_LIMIT_SECONDS ? [] : [`--lease-limit=${leaseLimit}`]),
    ...(request.keepWatches ? ['--keep-watches'] : []),
    ...(request.skipCompaction ? ['--skip-compaction'] : []),
  ];
}

/** Adds to the options that a status shows. They had no part in an earlier promotion. */
export function withFlags(status: PromotionStatus, flags: readonly string[]): PromotionStatus {
  if (flags.length === 0 || status.promoted_before === true) return status;
  return { ...status, options: [...(status.options ?? []), ...flags] };
}

export function withNotServing(
  status: PromotionStatus,
  members: readonly NotServing[],
): PromotionStatus {
  if (members.length === 0) return status;
  const warnings = [...status.warnings, ...members.map(warnOfNotServing)];
  return { ...status, warnings, not_serving: members };
}

export function hasEnded({ step, error }: PromotionStatus): boolean {
  return step === 'done' || step === 'refused' || error !== undefined;
}
