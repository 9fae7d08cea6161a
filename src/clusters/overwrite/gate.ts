import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { type Answer, YES } from './answer.ts';
import type { Evidence } from './evidence.ts';
import { containsPosition } from './history.ts';
import { isOwnTarget } from './target.ts';

/*
 * The gate before every bulk overwrite (invariants 26 and 34). Pure. A function that overwrites a
 * cluster's data takes a `Permit`, and only this file can create one. README.md lists the
 * operations and their permits.
 */

/** A way in which data is overwritten. Each has its own evidence, and its own permit. */
export type Path = Evidence['kind'];

/** Only the type is exported, and the private field keeps an object literal from passing for one. */
class Permit<P extends Path> {
  readonly #path: P;
  /** Set if the target may have data that the source lacks. Its save must then be kept. */
  readonly warning: string | undefined;

  constructor(path: P, warning: string | undefined) {
    this.#path = path;
    this.warning = warning;
  }

  get path(): P {
    return this.#path;
  }
}

export type { Permit };

/** Why a cluster must not be overwritten now. */
export interface Objection {
  /**
   * - `outdated`: the target has moved on from what the operation expects.
   * - `primary`: it has, and clients may depend on it.
   * - `unproven`: the target cannot prove what it is. Only here does the operator's confirmation count.
   * - `diverged`: the source's history does not contain the target's position.
   * - `divided`: the member that supplied the data differs from the majority, or lacks its confirmation.
   * - `unread`: a read has failed. Ask again.
   */
  readonly kind: 'outdated' | 'primary' | 'unproven' | 'diverged' | 'divided' | 'unread';
  readonly reason: string;
}

export type Decision<P extends Path> =
  | { readonly permit: Permit<P>; readonly objection?: undefined }
  | { readonly permit?: undefined; readonly objection: Objection };

interface Answers {
  /** Is the target still a standby of this pair? For a copier: are these keys still its own? */
  readonly target: Answer;
  /** Does the source's history contain the target's position? */
  readonly history: Answer;
  /** Does a majority of the source agree with the member that supplied the data? */
  readonly majority: Answer;
}

/** @param isConfirmed true if the operator's command vouches for the target. No option in a file does. */
export function requestPermit<E extends Evidence>(
  evidence: E,
  isConfirmed = false,
): Decision<E['kind']> {
  const answers = answersFrom(evidence);
  const objection = objectionTo(evidence.kind, answers, isConfirmed);
  if (objection !== undefined) return { objection };
  const { history } = answers;
  const warning = history.is === 'unknown' ? history.reason : undefined;
  return { permit: new Permit(evidence.kind, warning) };
}

/** Throws `refusal` unless the target may be overwritten. */
export function requirePermit<E extends Evidence>(
  evidence: E,
  refusal: ErrorCode | ((objection: Objection) => SyncerError),
  isConfirmed = false,
): Permit<E['kind']> {
  const { permit, objection } = requestPermit(evidence, isConfirmed);
  if (objection === undefined) return permit;
  throw typeof refusal === 'string'
    ? new SyncerError(refusal, objection.reason)
    : refusal(objection);
}

/** For a plan or a status, which overwrites nothing. */
export function findObjection(evidence: Evidence, isConfirmed = false): Objection | undefined {
  return requestPermit(evidence, isConfirmed).objection;
}

/** Returns an objection only if an answer is no, and none for a lack of evidence. */
export function findContradiction(evidence: Evidence): Objection | undefined {
  const objection = findObjection(evidence, true);
  return objection?.kind === 'unread' ? undefined : objection;
}

/** An operation that the operator starts replaces the data on purpose, so only its target is in question. */
function answersFrom(evidence: Evidence): Answers {
  return {
    target: isOwnTarget(evidence),
    history: 'history' in evidence ? containsPosition(evidence.history) : YES,
    majority: 'majority' in evidence ? evidence.majority : YES,
  };
}

function objectionTo(
  path: Path,
  { target, history, majority }: Answers,
  isConfirmed: boolean,
): Objection | undefined {
  if (target.is === 'no') return objection(target.isPrimary ? 'primary' : 'outdated', target);
  if (target.is === 'unknown' && target.cause === 'failed-read') return objection('unread', target);
  if (target.is === 'unknown' && !isConfirmed) return objection('unproven', target);
  // This comes first, because the data of a member that differs says nothing about the history.
  if (majority.is === 'no') return objection('divided', majority);
  // Other data is checked afterwards, but a repair would make the check itself agree with that member.
  if (majority.is === 'unknown' && path === 'repair') return objection('divided', majority);
  if (history.is === 'no') return objection('diverged', history);
  if (history.is === 'unknown' && history.cause === 'failed-read')
    return objection('unread', history);
  return undefined;
}

function objection(kind: Objection['kind'], { reason }: { readonly reason: string }): Objection {
  return { kind, reason };
}
