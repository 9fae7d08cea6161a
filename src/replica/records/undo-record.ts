import * as z from 'zod';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import { type EndReason, PROMOTED, rehearsingSince } from '../core/end-reason.ts';
import { UNDO_STEPS } from '../core/undo.ts';

/* The part of the switchover record that describes rehearsals and `promote --undo`. */

export const MEMBER = z.object({
  id: HEX_ID,
  name: z.string(),
  peerUrls: z.array(z.string()).readonly(),
  clientUrls: z.array(z.string()).readonly(),
  isLearner: z.boolean(),
});

export const SAVED_CHANGES = z.object({
  folder: z.string(),
  common_revision: NATURAL,
  revision: NATURAL,
  changes: NATURAL,
  compacted_revision: NATURAL.optional(),
});

/** All that an instance needs to take a promotion back, even if it has not seen it. */
const PROMOTION = z.object({
  source: HEX_ID,
  standby: HEX_ID,
  /** As in the leader's record. */
  learner: HEX_ID,
  members: z.array(HEX_ID).readonly(),
  /** The peer URLs of each virtual member that the promotion removed. */
  virtualUrls: z.array(z.array(z.string()).readonly()).readonly(),
  /** The term of the promotion's last entry. The standby's own leaders stay just above it. */
  term: NATURAL,
  /** A virtual member that the promotion removed: see ../virtual-members/removed-ids.ts. */
  removedId: HEX_ID.optional(),
  /** Later revisions of the standby are its clients' writes. */
  openRevision: NATURAL,
  /** Later revisions of the source are not at the standby. */
  commonRevision: NATURAL.optional(),
  /** The last source entry that the standby has. */
  endedAt: NATURAL.optional(),
  /** True after --skip-compaction, whose watchers may stay through the undo. */
  keepsHistory: z.boolean().optional(),
});

const PENDING = z.object({
  real: z.array(MEMBER).readonly(),
  /** The members to remove first: see ../rehearsal/members.ts. */
  extras: z.array(MEMBER).readonly().optional(),
  virtual: z.array(MEMBER).readonly(),
  /** See `neutralResponse` in core/adoption.ts. */
  termLimit: NATURAL,
  /** Unix time. It names the folder for the saved data. */
  startedMs: NATURAL,
  step: z.enum([...UNDO_STEPS, 'rolling-back']),
  /** True once the other instances have been told of `seeding`. Nothing is overwritten before. */
  isAnnounced: z.boolean().optional(),
  /** For the primary record. It is fixed early, so that a resumed undo cannot outrank a later promotion. */
  epoch: NATURAL.optional(),
  /** True if the owner has taken over from the instance that ran it. */
  isInterrupted: z.boolean().optional(),
  /** True if a rehearsal ends without the source. It must not join first: the source may be restored. */
  isOffline: z.boolean().optional(),
  /** The standby's revision behind the fence, once it may be overwritten. */
  revision: NATURAL.optional(),
  saved: SAVED_CHANGES.optional(),
  /** In place of `saved`: why a rehearsal's writes are discarded without a copy. */
  unsaved: z.string().optional(),
  /** What the operator has to do afterwards: see ../rehearsal/shrink.ts. */
  warning: z.string().optional(),
});

export const UNDO_RECORD = z.object({
  /** Rises with each change. */
  serial: NATURAL,
  /** How many attempts to undo have ended in this direction, and how many of them succeeded. */
  attempts: NATURAL,
  undone: NATURAL,
  /** The instance that runs the learner during a rehearsal, and any undo. */
  owner: z.object({ name: z.string(), url: z.string() }),
  /** The peer URLs of every owner's learner, so that a new data directory can replace it too. */
  learnerUrls: z.array(z.string()).readonly().optional(),
  /** The last rehearsal. `startedMs` is also in the leader's record, and identifies it. */
  rehearsal: z
    .object({ startedMs: NATURAL, seconds: z.number().optional(), endedMs: NATURAL.optional() })
    .optional(),
  /** Present exactly while a rehearsal or an undo is in progress. */
  promotion: PROMOTION.optional(),
  pending: PENDING.optional(),
  /** The standby's revision when a failover discarded its data. Clients may still know it. */
  seenRevision: NATURAL.optional(),
  /** What that failover has to report about the undo. */
  notes: z.array(z.string()).readonly().optional(),
  /** Written by `rehearse --confirm-cleanup`: see ../requests/write-hold.ts. */
  confirmedMarks: z.array(HEX_ID).readonly().optional(),
});

/**
 * The counters at the start of a rehearsal, for an instance that learns of it from the standby.
 * If that instance counted only the undos that it has seen, an older record would outrank its own.
 */
export const EARLIER_UNDOS = z.object({
  /** The `count` of the switchover record. */
  direction: NATURAL,
  attempts: z.uint32(),
  undone: z.uint32(),
});

export type EarlierUndos = Readonly<z.infer<typeof EARLIER_UNDOS>>;
export type UndoRecord = Readonly<z.infer<typeof UNDO_RECORD>>;
export type PromotionToUndo = Readonly<z.infer<typeof PROMOTION>>;
export type PendingUndo = Readonly<z.infer<typeof PENDING>>;

const NO_UNDO: UndoRecord = { serial: 0, attempts: 0, undone: 0, owner: { name: '', url: '' } };

export function changed(record = NO_UNDO, change: Partial<UndoRecord>): UndoRecord {
  return { ...record, ...change, serial: record.serial + 1 };
}

/** Returns the record's counters, raised by the undos that it has missed in this direction. */
export function countersAfter(
  earlier: EarlierUndos | undefined,
  direction: number,
  { attempts, undone } = NO_UNDO,
): Pick<UndoRecord, 'attempts' | 'undone'> {
  if (earlier?.direction !== direction) return { attempts, undone };
  return {
    attempts: Math.max(attempts, earlier.attempts),
    undone: Math.max(undone, earlier.undone),
  };
}

/** Returns what an undo would take back: the open rehearsal, or else a real promotion. */
export function endReasonOf({ promotion, rehearsal } = NO_UNDO): EndReason {
  const isOpen = promotion && rehearsal && rehearsal.endedMs === undefined;
  return isOpen ? rehearsingSince(rehearsal.startedMs) : PROMOTED;
}

/**
 * Positive if `a` is newer. Progress outranks the serial number, so that an instance that took over
 * while it was cut off cannot take the others back. But a `seeding` that was never announced does not
 * count: a successor may have started again, and let the standby accept writes that are not saved.
 */
export function compareUndo(a = NO_UNDO, b = NO_UNDO): number {
  const order =
    a.undone - b.undone ||
    a.attempts - b.attempts ||
    stageOf(a) - stageOf(b) ||
    a.serial - b.serial;
  return order || Number(a.owner.url < b.owner.url) - Number(b.owner.url < a.owner.url);
}

function stageOf({ promotion, pending }: UndoRecord): number {
  if (pending === undefined) return promotion === undefined ? 0 : 1;
  return pending.isAnnounced === true || pending.step === 'rolling-back' ? 3 : 2;
}
