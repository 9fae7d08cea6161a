import type { PromotionStep } from '../base/model/promotion-step.ts';
import { shellQuote } from '../base/util/shell-quote.ts';
import { formatCount } from '../base/util/units.ts';
import type { LeaseReport } from '../client-apps/inherited-leases/report.ts';
import type { DifferingMember } from '../clusters/differing-members.ts';
import type { NotServing } from '../clusters/serving.ts';
import {
  BUMP_LIMIT_SECONDS,
  EXPLICIT_BUMP_LIMIT_SECONDS,
  LEASE_LIMIT_SECONDS,
} from '../config/options/promotion.ts';
import type { CopierStatus } from './copier-status.ts';
import type { PromotionIssue } from './issues.ts';
import type { Restart } from './restarts.ts';

/*
 * The request and status of a promotion, which ends replication and makes the destination writable.
 * Mirror mode has two extra tasks. It raises ("bumps") the destination's revision above the
 * source's, so that clients never see revisions go back. And it restores the TTLs of leases, which
 * were raised during replication so that they would not expire at the destination.
 */

/**
 * Why a failover must assume that clients have seen lost writes.
 *
 * - `known`: the source has revisions that the standby lacks.
 * - `cut-off`: it was still serving after replication had stopped or fallen behind.
 * - `unwatched`: no process has observed the whole outage.
 * - `kubernetes`: its API servers would keep even a moment's lost writes in their caches.
 */
export type Loss = 'known' | 'cut-off' | 'unwatched' | 'kubernetes';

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
  readonly leaseGracePrefixes?: readonly string[] | undefined;
  /**
   * Time limit for restoring the leases' original TTLs, in seconds. Clients wait during that time.
   */
  readonly leaseLimit: number;
  /** Replica mode: do not cancel the watches that are open at the standby during a failover. */
  readonly keepWatches?: boolean;
  /** Do not compact, so that watches continue. A watcher may then keep a write that was lost. */
  readonly skipCompaction?: boolean;
  /** The command itself has that flag, so it applies whatever is lost. A stored option does not. */
  readonly forcesSkipCompaction?: true;
  /** Why a stored `skipCompaction` was turned off: see lost-writes.ts. */
  readonly compactsFor?: Loss;
  /** A failover that keeps following the source, and can be undone. It implies `acceptLoss`. */
  readonly rehearsal?: boolean;
  /** --cluster-id, in hex: confirms a failover at a standby that has lost the proof of its rehearsal. */
  readonly standbyId?: string;
  /** For a failover. It is evidence and no option, so it does not tell two requests apart. */
  readonly seen?: SeenRevision | undefined;
  /** See FINISH_REQUEST. */
  readonly isPlaceholder?: true;
}

/** The last revision that a gateway on the command's host has seen at the cluster that it served. */
export interface SeenRevision {
  /** In hex. */
  readonly clusterId: string;
  readonly revision: number;
}

/** Returns 0 unless a gateway has served this cluster. */
export function seenRevisionAt(clusterId: bigint, { seen }: PromotionRequest): number {
  return seen?.clusterId === clusterId.toString(16) ? seen.revision : 0;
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
  /** The source's cluster ID, in hex; 0 = unknown. */
  readonly cluster_id: string;
  /** The destination's endpoints, separated by commas. */
  readonly destination: string;
  /** In replica mode, where `destination` has peer URLs: the standby's client URLs, if known. */
  readonly client_urls?: readonly string[] | undefined;
  /** The members that served no reads when clients could switch, if there were any. */
  readonly not_serving?: readonly NotServing[] | undefined;
  /** The members whose data is known to be wrong. `destination` and `client_urls` leave out their client URLs. */
  readonly differing_members?: readonly DifferingMember[] | undefined;
  readonly source_answers: boolean;
  readonly source_silent_seconds?: number | undefined;
  readonly received?: number;
  readonly committed?: number;
  readonly confirmed?: number;
  /**
   * Entries received but not applied: they are not known to be committed, or came after replication
   * ended.
   */
  readonly unapplied: number;
  /** The standby has the source's data as of this revision; 0 = unknown. */
  readonly revision: number;
  readonly highest_revision?: number;
  readonly destination_revision?: number;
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
    request.rehearsal ? 'etcd-syncer rehearse' : 'etcd-syncer promote',
    ...(dryRun ? ['--dry-run'] : []),
    ...(acceptLoss && !request.rehearsal ? ['--accept-loss'] : []),
    ...(check ? ['--check'] : []),
    // As a flag, a stored --skip-compaction would mean more.
    ...optionFlags({ ...request, skipCompaction: request.forcesSkipCompaction === true }),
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

/** Adds the flags that concern only the command. They had no part in an earlier promotion. */
export function withFlags(status: PromotionStatus, flags: readonly string[]): PromotionStatus {
  if (flags.length === 0 || status.promoted_before === true) return status;
  return { ...status, options: [...(status.options ?? []), ...flags] };
}

/** For a command: names the options of its request that the promotion has not applied. */
export function withIgnoredOptions(
  status: PromotionStatus,
  request: PromotionRequest,
): PromotionStatus {
  const { options = [], warnings, promoted_at } = status;
  if (promoted_at === undefined || request.dryRun) return status;
  const ignored = optionFlags(request)
    .filter(flag => !options.includes(flag) && !warnings.some(each => each.flag === flag))
    .map((flag): PromotionIssue => {
      const text = `${flag} changed nothing, because an earlier command had already decided the step that it applies to`;
      return { kind: 'ignored-option', flag, text };
    });
  return { ...status, warnings: [...warnings, ...ignored] };
}

export function hasEnded({ step, error }: PromotionStatus): boolean {
  return step === 'done' || step === 'refused' || error !== undefined;
}
