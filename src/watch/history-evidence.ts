import { findLogStartConflict } from '../clusters/overwrite/history.ts';

/*
 * Detects a source that was restored from a backup under its old cluster ID. Pure.
 *
 * A raft entry creates at most one revision, so within one history the revision never grows faster
 * than the raft index. A restore starts a new raft log at the backup's revision, plus
 * --bump-revision, which breaks that rule. Unlike a key's history, this evidence survives
 * compaction.
 */

/** The header of a linearizable read. */
export interface SourceHeader {
  readonly revision: number;
  readonly term: number;
  /** In hex. */
  readonly memberId: string;
}

/** A revision, and a raft index by which the source had reached it. */
export interface RaftPosition {
  readonly revision: number;
  readonly index: number;
  /** The member that reported it, in hex, if known. */
  readonly memberId?: string;
}

/** What one check read from the source. */
export interface Observation extends SourceHeader {
  /** undefined = the source user cannot read the raft index. */
  readonly raft: RaftPosition | undefined;
}

/**
 * The stored record of the source's history: at raft index `index`, its revision was at most
 * `revision`.
 */
export interface HistoryRecord extends SourceHeader {
  /** 0 = unknown. */
  readonly index: number;
  /**
   * A lower bound for the revision at which the source's current raft log started: the highest
   * value of revision minus raft index seen so far.
   */
  readonly logStart: number;
}

/** What was learned about the source before the observation. */
export interface KnownHistory {
  readonly record: HistoryRecord | undefined;
  /**
   * Revisions that the source is known to have reached: the local log's and the destination's. 0 =
   * none.
   */
  readonly revisions: readonly number[];
}

/**
 * Returns the reason why an observation cannot belong to the known history, or undefined if it can.
 */
export function findContradiction(known: KnownHistory, observed: Observation): string | undefined {
  const { record, revisions } = known;
  const highest = Math.max(record?.revision ?? 0, ...revisions);
  if (observed.revision < highest) {
    return `the primary is at revision ${observed.revision}, but had already reached ${highest}`;
  }
  // Only one member's terms are compared: a member that has just installed a snapshot may report an old term.
  if (record?.memberId === observed.memberId && observed.term < record.term) {
    return `the primary is in raft term ${observed.term}, but had already reached term ${record.term}`;
  }
  const { raft } = observed;
  if (raft === undefined) return undefined;
  if (
    record !== undefined &&
    record.index > 0 &&
    revisionOutrunsIndex(raft, record, observed.memberId)
  ) {
    return `the primary went from revision ${record.revision} to ${raft.revision} while its raft index went from ${record.index} to ${raft.index}, so it was restored from a backup`;
  }
  return revisions
    .map(revision => findLogStartConflict(raft.revision - raft.index, revision))
    .find(reason => reason !== undefined);
}

/**
 * Merges an observation into the stored record.
 *
 * @param after a header read after the observation, so that its revision covers the observed raft
 *   index
 */
export function updateHistoryRecord(
  before: HistoryRecord | undefined,
  { raft }: Observation,
  after: SourceHeader,
): HistoryRecord {
  const logStart = Math.max(before?.logStart ?? 0, raft ? raft.revision - raft.index : 0);
  // An older index is still a valid lower bound for a newer revision.
  return { ...after, index: Math.max(raft?.index ?? 0, before?.index ?? 0), logStart };
}

/**
 * Returns true when the revision has grown by more than the raft index.
 *
 * @param upToDateMember a member that has just served a linearizable read
 */
function revisionOutrunsIndex(
  now: RaftPosition,
  before: RaftPosition,
  upToDateMember: string,
): boolean {
  const newRevisions = now.revision - before.revision;
  // A lagging member proves nothing. It may even have the same revision: logins and lease grants
  // only advance the index.
  const isCurrent = newRevisions > 0 || (newRevisions === 0 && now.memberId === upToDateMember);
  return isCurrent && newRevisions > now.index - before.index;
}
