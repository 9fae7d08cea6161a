import { rm } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { type Answer, no, noEvidence } from '../../clusters/overwrite/answer.ts';
import type { SeedingEvidence } from '../../clusters/overwrite/evidence.ts';
import { type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import {
  type Comparable,
  type Continuity,
  findLogStartConflict,
  type HistoryEvidence,
  type Proof,
  proofFor,
} from '../../clusters/overwrite/history.ts';
import type { Listed } from '../../clusters/overwrite/listed-learner.ts';
import { snapshotEvidence } from '../../old-source/save.ts';
import { type Summary, writeSummary } from '../../storage/saves/summary.ts';
import { formatId } from '../../transport/peer-http.ts';
import { EMPTY_REVISION } from '../core/adoption-guards.ts';
import type { StandbySaver } from './standby-saver.ts';

const NOT_PROVEN = "the primary has not shown that it has the standby's writes";

/** What the guard reads. Each method throws if a cluster does not answer. */
export interface ReseedingReads {
  /** The learner through which the standby got its data, if that is known. */
  learnerOfStandby(): Promise<bigint | undefined>;
  /** What has become of that learner at the source. */
  continuityFrom(learnerId: bigint): Promise<Continuity>;
  highestRevision(): Promise<number>;
  /** The revision up to which an operation has saved the standby's data (allow-seeding.ts). */
  savedRevision(): Promise<number | undefined>;
  compareHashes(revision: number): Promise<Answer>;
  /** Compares the saved snapshot with the one that is to be sent. */
  compareSave(folder: string, proof: Proof): Promise<Answer>;
  /** True if the source has been a standby itself, and has not been restored since. */
  wasSourceStandby(): boolean;
}

export interface ReseedingGuardOptions {
  readonly sourceId: bigint;
  readonly standbyId: bigint;
  readonly reads: ReseedingReads;
  readonly saver: Pick<StandbySaver, 'save'>;
  readonly report: (error: SyncerError) => void;
}

export interface Reseeding {
  /** The source's snapshot that is to be sent. */
  readonly snapshot: { readonly index: number; readonly revision: number };
  /** Whether a majority of the source agrees with the member that supplied it. */
  readonly majority: Answer;
  /** A failover saves what it can, and does not stop for that. */
  readonly isFailover: boolean;
}

/**
 * Runs before the last members that have the standby's data get a snapshot. It asks the gate, and saves
 * that data. Whether it saves never depends on the gate's answer.
 */
export class ReseedingGuard {
  readonly #options: ReseedingGuardOptions;
  /** A retry does not make both clusters read all their keys again. */
  #hashes: { readonly revision: number; readonly answer: Answer } | undefined;

  constructor(options: ReseedingGuardOptions) {
    this.#options = options;
  }

  /** Throws STANDBY_AHEAD or SOURCE_HISTORY_DIVERGED for good, and anything else if a retry may help. */
  async permit(reseeding: Reseeding): Promise<Permit<'seeding'>> {
    const { reads } = this.#options;
    const { revision: data } = reseeding.snapshot;
    const saved = await reads.savedRevision();
    const learnerId = await reads.learnerOfStandby();
    const target = await reads.highestRevision();
    if (target <= Math.max(EMPTY_REVISION, saved ?? 0))
      return permitSeeding({ continuity: { kind: 'first-copy' } }, reseeding);
    const revisions = { target, data };
    let continuity: Continuity =
      learnerId === undefined ? { kind: 'unrecorded' } : await reads.continuityFrom(learnerId);
    if (isComparable(continuity) && target <= data && !reseeding.isFailover)
      continuity = this.#decidedBy(continuity, await this.#compare(continuity, target, reseeding));
    const permit = permitSeeding({ continuity, revisions }, reseeding);
    // A membership alone proves too little: a disk that is rolled back still has the learner.
    if (isListed(continuity) && continuity.data?.is === 'yes') return permit;
    return await this.#save(permit, { continuity, revisions }, learnerId, reseeding);
  }

  async #compare(
    continuity: Comparable,
    revision: number,
    { snapshot }: Reseeding,
  ): Promise<Answer> {
    const conflict =
      continuity.kind === 'unrecorded' &&
      findLogStartConflict(snapshot.revision - snapshot.index, revision);
    if (conflict) return no(conflict);
    if (this.#hashes?.revision !== revision)
      this.#hashes = { revision, answer: await this.#options.reads.compareHashes(revision) };
    return this.#hashes.answer;
  }

  /** A failback's old primary has no learner yet, and other data than the source on purpose. */
  #decidedBy(continuity: Comparable, data: Answer): Comparable {
    const mayBeReversed =
      continuity.kind === 'unrecorded' && this.#options.reads.wasSourceStandby();
    return {
      ...continuity,
      data: data.is === 'no' && mayBeReversed ? noEvidence(data.reason) : data,
    };
  }

  async #save(
    first: Permit<'seeding'>,
    history: Required<HistoryEvidence> & { readonly revisions: Revisions },
    learnerId: bigint | undefined,
    reseeding: Reseeding,
  ): Promise<Permit<'seeding'>> {
    const { reads, saver, report } = this.#options;
    let { continuity } = history;
    const { revisions } = history;
    const planned = this.#summarize(first, continuity, revisions);
    let folder: string;
    try {
      folder = await saver.save(planned, learnerId);
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      // Unless the hashes have matched, only the save can show that the source has lost writes.
      const isNeeded = planned.kind !== 'catch-up' || !isProven(continuity);
      if (isNeeded && !reseeding.isFailover) throw unsaved(error, planned);
      const text = `reseeding the standby without a save: ${errorText(error)}`;
      report(new SyncerError('STANDBY_OVERWRITTEN', text));
      return first;
    }
    let permit = first;
    if (isComparable(continuity) && (continuity.data?.is ?? 'unknown') === 'unknown') {
      continuity = this.#decidedBy(
        continuity,
        await reads.compareSave(folder, proofFor(continuity)),
      );
      try {
        permit = permitSeeding({ continuity, revisions }, reseeding);
      } catch (objection) {
        // The standby keeps its data.
        await rm(folder, { recursive: true, force: true });
        throw objection;
      }
    }
    const { reason } = await writeSummary({
      folder,
      ...this.#summarize(permit, continuity, revisions),
    });
    if (reason !== undefined) {
      const text = `reseeding the standby, whose data is saved in ${folder}: ${reason}`;
      report(new SyncerError('STANDBY_OVERWRITTEN', text));
    }
    return permit;
  }

  #summarize(
    { warning }: Permit<'seeding'>,
    continuity: Continuity,
    revisions: Revisions,
  ): Summary {
    const { sourceId, standbyId } = this.#options;
    const reason = warning ?? findReasonToKeep(continuity, revisions);
    const common = Math.min(revisions.target, revisions.data);
    return {
      ...(reason === undefined
        ? { kind: 'catch-up' }
        : { kind: 'overwrite', reason, may_be_newer: true }),
      cluster_id: formatId(standbyId),
      primary_id: formatId(sourceId),
      primary_revision: common,
      evidence: snapshotEvidence(common, revisions.data),
      common_revision: common,
      revision: revisions.target,
      changes: 0,
    };
  }
}

type Revisions = NonNullable<HistoryEvidence['revisions']>;

export function evidenceOf(history: HistoryEvidence, majority: Answer): SeedingEvidence {
  return { kind: 'seeding', history, majority };
}

function permitSeeding(history: HistoryEvidence, { majority }: Reseeding): Permit<'seeding'> {
  const { target = 0, data = 0 } = history.revisions ?? {};
  return requirePermit(
    evidenceOf(history, majority),
    target > data ? 'STANDBY_AHEAD' : 'SOURCE_HISTORY_DIVERGED',
  );
}

function unsaved(
  { code, message, details }: SyncerError,
  { reason = NOT_PROVEN }: Summary,
): SyncerError {
  const text = `${message}. The standby stays unchanged until then, because it may have newer data: ${reason}. To keep that data instead, fence the primary, disable etcd-syncer and run \`etcd-syncer promote --accept-loss --standby-only\``;
  return new SyncerError(code, text, details);
}

function isComparable(continuity: Continuity): continuity is Comparable {
  const { kind } = continuity;
  return isListed(continuity) || kind === 'removed-learner' || kind === 'unrecorded';
}

function isProven(continuity: Continuity): boolean {
  return isComparable(continuity) && continuity.data?.is === 'yes';
}

function isListed(continuity: Continuity): continuity is Listed {
  return continuity.kind === 'unbroken-membership' || continuity.kind === 'listed-learner';
}

/** Repeats part of the gate on purpose: a mistake there must not let the only copy expire. */
function findReasonToKeep(continuity: Continuity, { target, data }: Revisions): string | undefined {
  if (target > data) return `the standby was at revision ${target}, and the primary at ${data}`;
  if (continuity.kind === 'unbroken-membership')
    return continuity.data?.is === 'no' ? continuity.data.reason : undefined;
  return isProven(continuity) ? undefined : NOT_PROVEN;
}
