import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { encodeRemoval } from './leadership-transfer.ts';
import { LogMap } from './log-map.ts';
import type { Cut } from './switchover.ts';
import { TERMS_PER_LEADERSHIP } from './terms.ts';
import type { Claim, LeaderRecord } from './types.ts';

/*
 * The claim is the step of a switchover in which etcd-syncer becomes the leader of the fenced
 * source. This file derives that leader's first record and first entries.
 */

/** Clients are waiting during the claim, so `IndexGap` closes a wider gap afterwards. */
const MAX_PADDING = 1_000;
const TERM_MARGIN = 16 * TERMS_PER_LEADERSHIP;

/**
 * Returns a term that the cluster does not reach by itself during a switchover: without a leader,
 * its term rises by about one a second. See `neutralResponse`.
 */
export function termLimitAfter(term: number): number {
  return term + TERM_MARGIN;
}

/** The inverse of `termLimitAfter`. */
export function termBefore(termLimit: number): number {
  return termLimit - TERM_MARGIN;
}

/** Returns the record of a leader that continues the old source's log with the old standby's. */
export function claimRecord(cut: Cut, termLimit: number): LeaderRecord {
  return { term: termLimit, places: LogMap.afterSnapshot(cut.source, cut.standby.index).record };
}

/**
 * @param virtual the virtual members of the old source
 * @param learner etcd-syncer's learner there, which is no longer needed
 */
export function claimOf(
  cut: Cut,
  virtual: readonly Member[],
  learner: bigint,
  requestId: () => bigint,
): Claim {
  // etcd 3.5 forgets the name that a member was added with when it restarts.
  const names = virtual.map(member => encodeName(member, requestId()));
  // A standby's index must not be below its source's, because of simple tokens (index-gap.ts).
  const gap = Math.min(MAX_PADDING, Math.max(0, cut.standby.index - cut.source.index));
  const padding = Array.from({ length: gap }, () => EMPTY_BYTES);
  return {
    sourceIndex: cut.standby.index,
    entries: [
      ...[...names, ...padding].map(data => ({ type: EntryType.Normal, data })),
      { type: EntryType.ConfChange, data: encodeRemoval(learner, requestId()) },
    ],
  };
}

/**
 * InternalRaftRequest { 100 header { 1 ID }, 1301 cluster_member_attr_set { 1 member_ID,
 * 2 member_attributes { 1 name } } }
 */
export function encodeName({ id, name }: Member, requestId: bigint): Uint8Array {
  const attributes = new Writer().textField(1, name).finish();
  return new Writer()
    .bytesField(100, new Writer().int64Field(1, requestId).finish())
    .bytesField(1301, new Writer().int64Field(1, id).bytesField(2, attributes).finish())
    .finish();
}
