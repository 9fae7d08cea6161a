import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { formatCount } from '../../base/util/units.ts';

/** How long leases may keep clients out, unless --lease-limit says otherwise. */
export const LEASE_LIMIT_SECONDS = 30;
/**
 * How long the raising of the revision may keep clients out, unless --bump-limit says otherwise: a cut-over stays below the ten
 * seconds after which Patroni's leader steps back and Kubernetes' controllers end. Most clients have no use for the revision.
 */
export const BUMP_LIMIT_SECONDS = 5;
/** The limit with --bump-revision, which has the promotion refused when it would take longer. */
export const ASKED_BUMP_LIMIT_SECONDS = 60;

/** The options that an operator gives for a promotion. */
export interface PromotionRequest {
  /** Only says whether it could be done. */
  readonly dryRun: boolean;
  /** Accept that the last acknowledged writes may be missing, because the source is dead or still written to. */
  readonly acceptLoss: boolean;
  /** Compare with the source before replication ends. */
  readonly check: boolean;
  /**
   * Raise the destination's revision above the source's by this much, or refuse; undefined = above it, unless that takes too
   * long.
   */
  readonly bumpMargin: number | undefined;
  /** Time limit for raising the revision, in seconds. */
  readonly bumpLimit: number;
  /** Seconds that leases are given beyond their TTLs. */
  readonly leaseGrace: number;
  /** Seconds that clients may be kept out for while leases get their own TTLs. */
  readonly leaseLimit: number;
}

/** Steps, in their order. `refused`: replication goes on as before. */
const STEPS = [
  'asking the source',
  'draining',
  'checking',
  'measuring',
  'ending replication',
  'raising the revision',
  'writing keys once more',
  'giving leases their own lifetimes',
  'ending our keepalives',
  'settling leases',
  'done',
  'refused',
] as const;
export type Step = (typeof STEPS)[number];

/** A hindrance or a warning, with advice on what to do. */
export interface Remark {
  /** undefined = no error of the catalogue. */
  readonly code?: ErrorCode;
  readonly text: string;
}

export interface Verdict {
  readonly ready: boolean;
  /** The reasons why the cut-over can't be done. */
  readonly hindrances: readonly Remark[];
  /** Remarks that don't block the cut-over. */
  readonly warnings: readonly Remark[];
}

/** The destination's write rates, per second. */
export interface Rates {
  /** Single writes. */
  readonly revisions: number;
  /** Keys that are written together. */
  readonly keys: number;
}

/** The work needed so that no client mistakes a revision of the source for one of the destination. */
export interface RevisionWork {
  /** Revisions to be written, one each. */
  readonly revisions: number;
  /** Keys that are written once more after that, at the most. */
  readonly keys: number;
  /** The destination can still be read at revisions that the source may have given out. */
  readonly isPastKept: boolean;
  /** undefined = not measured, since there is next to nothing to do. */
  readonly rates: Rates | undefined;
}

/** Where both sides stand. */
export interface Standing {
  readonly isSourceAnswering: boolean;
  /** The fixable reason why there is no seat to ask the source by; undefined = there is a seat, or the source is silent. */
  readonly seatless?: Remark | undefined;
  /** Why the source is known to have another history than the destination, as after a restore; undefined = it has not. */
  readonly diverged?: string | undefined;
  /**
   * True when a replication is running. Otherwise only the local data can reach the destination, unless a seat is taken
   * first.
   */
  readonly isWriting: boolean;
  /** Entries with which clients wrote to the source while it was looked at. */
  readonly lateWrites: number;
  /** Some of the keys that they changed, where that is known. */
  readonly lateKeys?: readonly ByteString[];
  /** Milliseconds since anything was heard of the source; undefined = not in this process. */
  readonly silentMs: number | undefined;
  /** Milliseconds since all that the source had committed was known to be here; undefined = not known. */
  readonly sinceLevelMs: number | undefined;
  /** Entries a second that the source has committed recently; undefined = not known. */
  readonly sourceRate?: number | undefined;
  /** Last index that the source said to have committed when it was asked, or before it fell silent; 0 = it said none. */
  readonly sourceCommitted: number;
  /** Last index read from the wire, known committed, and at the destination. */
  readonly received: number;
  readonly committed: number;
  readonly confirmed: number;
  /** The highest revision as the mark has it; undefined = there is no mark yet. */
  readonly markedHighest?: number | undefined;
  /** The index at which replication has ended; undefined = it has not. */
  readonly endedAt: number | undefined;
  /** Writes that the source took after that and before the seat was given up; undefined = not known. */
  readonly missed: number | undefined;
  /** The source's revision that the destination stands at. */
  readonly revision: number;
  /** False for a source without revisions: the destination's is then raised only on request. */
  readonly hasRevisions?: boolean;
  /** The destination's own revision; 0 = it was not asked yet. */
  readonly destinationRevision: number;
  /** False while nothing of the source is there, or a snapshot or an entry only in part. */
  readonly isWhole: boolean;
  /** The work needed to raise the destination's revision above the source's; undefined = not estimated. */
  readonly work?: RevisionWork | undefined;
  /** Set after replication has ended: true when the revision is being raised, or was. */
  readonly isRaised?: boolean;
  /** True when our user may compact the destination; undefined = it was not asked. */
  readonly mayCompact?: boolean | undefined;
  /** Differences that the comparison found; undefined = nothing was compared. */
  readonly differences: number | undefined;
  /** Changes of users, roles and auth that were not carried over, each with its error code. */
  readonly held: readonly { readonly code: ErrorCode; readonly what: string }[];
  /** Leases that live longer at the destination than they do at the source. */
  readonly leasesRaised: number;
  /** The destination's write rates; undefined = not measured. */
  readonly rates?: Rates | undefined;
  /** Leases that the destination ends before --lease-grace is over. */
  readonly leasesCutShort: number;
}

/** Counts of the outcomes of leases after the promotion. */
export interface LeaseCounts {
  /** Number of leases with a raised TTL that are looked at. */
  readonly watched: number;
  /** Refreshed by their owners: they live on. */
  readonly alive: number;
  /** Not refreshed: revoked with their keys. */
  readonly revoked: number;
  /** Gone by themselves, or made anew by a client. */
  readonly gone: number;
  /** Left to expire by themselves: they carry foreign keys, or a new leader of the destination has restarted all TTLs. */
  readonly unknown: number;
}

/** How far a promotion is, for /status and reports. */
export interface PromotionStatus extends Verdict {
  readonly step: Step;
  readonly progress?: StepProgress | undefined;
  readonly dry_run: boolean;
  /** The source's ID, in hex. */
  readonly cluster_id: string;
  /** The destination's endpoints, separated by commas. */
  readonly destination: string;
  readonly source_answers: boolean;
  readonly source_silent_seconds?: number | undefined;
  readonly received: number;
  readonly committed: number;
  readonly confirmed: number;
  /** Received and not applied: not known committed, or past the end of replication. */
  readonly unapplied: number;
  readonly revision: number;
  readonly highest_revision: number;
  readonly destination_revision: number;
  /** ISO 8601. */
  readonly promoted_at?: string | undefined;
  /** Nothing that the source acknowledged until the seat was given up is missing; said when clients may come. */
  readonly complete?: boolean | undefined;
  /** Clients were let in before this was asked for: nothing has been replicated since then. */
  readonly promoted_before?: boolean | undefined;
  /** The seat in the source: given up, or what is left to do. */
  readonly seat?: string | undefined;
  /** How long it took until clients could come. */
  readonly seconds?: number | undefined;
  readonly leases?: LeaseCounts | undefined;
  readonly error?: { readonly code: string; readonly message: string } | undefined;
}

/** The progress of a long step, as shown in /status. */
export interface StepProgress {
  readonly done: number;
  readonly total: number;
  /** undefined = no estimate yet. */
  readonly seconds_left?: number;
}

/** Estimates the time left from the rate so far. Pure. */
export function stepProgress(done: number, total: number, seconds: number): StepProgress {
  if (done === 0) return { done, total };
  const left = Math.max(0, total - done);
  return { done, total, seconds_left: Math.ceil((left * seconds) / done) };
}

/** "40,000 of 100,000, 6 s left". Pure. */
export function describeStep({ done, total, seconds_left: left }: StepProgress): string {
  const text = `${formatCount(done)} of ${formatCount(total)}`;
  return left === undefined ? text : `${text}, ${left} s left`;
}

/** Returns the default of --bump-limit. Pure. */
export function bumpLimitOf(bumpMargin: number | undefined): number {
  return bumpMargin === undefined ? BUMP_LIMIT_SECONDS : ASKED_BUMP_LIMIT_SECONDS;
}

/** Returns the command line for a request. Two requests with the same command line are equivalent. Pure. */
export function commandOf(request: PromotionRequest): string {
  const { dryRun, acceptLoss, check, bumpMargin, bumpLimit, leaseGrace, leaseLimit } = request;
  return [
    'etcd-syncer promote',
    ...(dryRun ? ['--dry-run'] : []),
    ...(acceptLoss ? ['--accept-loss'] : []),
    ...(check ? ['--check'] : []),
    ...(bumpMargin === undefined ? [] : [`--bump-revision=${bumpMargin}`]),
    ...(bumpLimit === bumpLimitOf(bumpMargin) ? [] : [`--bump-limit=${bumpLimit}`]),
    ...(leaseGrace === 0 ? [] : [`--lease-grace=${leaseGrace}`]),
    ...(leaseLimit === LEASE_LIMIT_SECONDS ? [] : [`--lease-limit=${leaseLimit}`]),
  ].join(' ');
}
