import type { ByteString } from '../model/bytes.ts';
import type { ErrorCode } from '../ops/error-codes.ts';
import { formatCount } from '../ops/units.ts';

/** How long leases may keep clients out, unless --lease-limit says otherwise. */
export const LEASE_LIMIT_SECONDS = 30;
/**
 * How long the raising of the revision may keep clients out, unless --bump-limit says otherwise: a cut-over stays below the ten
 * seconds after which Patroni's leader steps back and Kubernetes' controllers end. Most clients have no use for the revision.
 */
export const BUMP_LIMIT_SECONDS = 5;
/** The limit with --bump-revision, which has the promotion refused when it would take longer. */
export const ASKED_BUMP_LIMIT_SECONDS = 60;

/** What an operator asks of a promotion. */
export interface PromotionRequest {
  /** Only says whether it could be done. */
  readonly dryRun: boolean;
  /** What the source acknowledged last may be missing: it is dead, or still written to. */
  readonly acceptLoss: boolean;
  /** Compare with the source before replication ends. */
  readonly check: boolean;
  /**
   * Raise the destination's revision above the source's by this much, or refuse; undefined = above it, unless that takes too
   * long.
   */
  readonly bumpMargin: number | undefined;
  /** How long that may take, in seconds. */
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

/** What stands in the way, or is worth knowing, with what to do. */
export interface Remark {
  /** undefined = no error of the catalogue. */
  readonly code?: ErrorCode;
  readonly text: string;
}

export interface Verdict {
  readonly ready: boolean;
  /** Why not. */
  readonly hindrances: readonly Remark[];
  /** What does not stand in the way. */
  readonly warnings: readonly Remark[];
}

/** What the destination does in a second. */
export interface Rates {
  /** Single writes. */
  readonly revisions: number;
  /** Keys that are written together. */
  readonly keys: number;
}

/** What it takes that no client takes a revision of the source for one of the destination. */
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
  /** Why there is no seat by which to ask it, where that can be mended; undefined = there is one, or the source is silent. */
  readonly seatless?: Remark | undefined;
  /** Why the source is known to have another history than the destination, as after a restore; undefined = it has not. */
  readonly diverged?: string | undefined;
  /**
   * A replication is under way; otherwise nothing more than what is here can be brought there, or a seat is taken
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
  /** Entries a second that it has committed of late; undefined = not known. */
  readonly sourceRate?: number | undefined;
  /** Last index that the source said to have committed when it was asked, or before it fell silent; 0 = it said none. */
  readonly sourceCommitted: number;
  /** Last index read from the wire, known committed, and at the destination. */
  readonly received: number;
  readonly committed: number;
  readonly confirmed: number;
  /** Where replication has ended; undefined = it has not. */
  readonly endedAt: number | undefined;
  /** Writes that the source took after that and before the seat was given up; undefined = not known. */
  readonly missed: number | undefined;
  /** The source's revision that the destination stands at. */
  readonly revision: number;
  /** The destination's own; 0 = it was not asked yet. */
  readonly destinationRevision: number;
  /** False while nothing of the source is there, or a snapshot or an entry only in part. */
  readonly isWhole: boolean;
  /** What it takes to raise its revision above the source's; undefined = it was not looked at. */
  readonly work?: RevisionWork | undefined;
  /** After the end: it is raised, or was. */
  readonly isRaised?: boolean;
  /** Whether our user may compact the destination; undefined = it was not asked. */
  readonly mayCompact?: boolean | undefined;
  /** Differences that the comparison found; undefined = nothing was compared. */
  readonly differences: number | undefined;
  /** What was not carried over of users, roles and auth, with its code. */
  readonly held: readonly { readonly code: ErrorCode; readonly what: string }[];
  /** Leases that live longer at the destination than they do at the source. */
  readonly leasesRaised: number;
  /** What the destination does in a second; undefined = it was not measured. */
  readonly rates?: Rates | undefined;
  /** Leases that the destination ends before --lease-grace is over. */
  readonly leasesCutShort: number;
}

/** What becomes of the leases after the promotion. */
export interface LeaseCounts {
  /** Number of leases with a raised TTL that are looked at. */
  readonly watched: number;
  /** Refreshed by their owners: they live on. */
  readonly alive: number;
  /** Not refreshed: revoked with their keys. */
  readonly revoked: number;
  /** Gone by themselves, or made anew by a client. */
  readonly gone: number;
  /** Left to run out by themselves, since a new leader of the destination had begun all TTLs anew. */
  readonly unknown: number;
}

/** How far a promotion is, for /status and reports. */
export interface PromotionStatus extends Verdict {
  readonly step: Step;
  readonly progress?: StepProgress | undefined;
  readonly dry_run: boolean;
  /** The source's ID, in hex. */
  readonly cluster_id: string;
  /** Its endpoints. */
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

/** How far a step is that may take long, as in /status. */
export interface StepProgress {
  readonly done: number;
  readonly total: number;
  /** undefined = nothing tells yet. */
  readonly seconds_left?: number;
}

/** What is left takes as long as what is done has taken. Pure. */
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

/** --bump-limit where nobody gives it. Pure. */
export function bumpLimitOf(bumpMargin: number | undefined): number {
  return bumpMargin === undefined ? BUMP_LIMIT_SECONDS : ASKED_BUMP_LIMIT_SECONDS;
}

/** The command that asks for this. Requests with the same one ask for the same. Pure. */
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
