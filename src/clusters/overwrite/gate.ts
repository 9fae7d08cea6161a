import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { type ClusterWriter, CREATE_WRITER } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { type Answer, YES } from './answer.ts';
import type { Evidence, ExaminedCluster } from './evidence.ts';
import { containsPosition } from './history.ts';
import { isOwnTarget } from './target.ts';

/*
 * The gate decides whether an operation may overwrite the data of a cluster, its "target". Pure.
 * Only this file can create a `Permit`, and only a permit hands out a `ClusterWriter`. README.md lists
 * the operations and their permits. See invariants 26 and 34 in docs/internals/architecture.md.
 */

/** The operations that overwrite data. Each kind has its own evidence and its own permit. */
export type OverwriteKind = Evidence['kind'];

/** The other kinds write through replication's guarded commits, or through the peer protocol. */
type WritingKind = Extract<Evidence, ExaminedCluster>['kind'];

/** Only the type is exported, and the private field keeps an object literal from passing for one. */
class Permit<K extends OverwriteKind> {
  readonly #kind: K;
  readonly #clusterId: bigint | undefined;
  /**
   * Set if the target may have data that the source lacks. The copy of that data, which is saved
   * before the overwrite, must then not expire.
   */
  readonly warning: string | undefined;

  constructor(evidence: Evidence & { readonly kind: K }, warning: string | undefined) {
    this.#kind = evidence.kind;
    this.#clusterId = 'clusterId' in evidence ? evidence.clusterId : undefined;
    this.warning = warning;
  }

  get kind(): K {
    return this.#kind;
  }

  /** Returns a writer that uses the client's connection, and reaches only the examined cluster. */
  writer(this: Permit<WritingKind>, client: EtcdClient): ClusterWriter {
    return client[CREATE_WRITER](required(this.#clusterId, "the examined cluster's ID"));
  }
}

export type { Permit };

/** Why a cluster must not be overwritten now. */
export interface Objection {
  /**
   * - `outdated`: the target is no longer in the state that the operation expects.
   * - `primary`: the same, and the target is now the primary, so clients may depend on it.
   * - `unproven`: the target has no evidence either way. The operator can overrule only this kind.
   * - `diverged`: the source's history does not contain the target's position.
   * - `divided`: a majority of the source disagrees with the member that supplied the data or, for
   * a repair, has not confirmed it.
   * - `unread`: a read has failed, so the caller should retry.
   */
  readonly kind: 'outdated' | 'primary' | 'unproven' | 'diverged' | 'divided' | 'unread';
  readonly reason: string;
}

export type Decision<K extends OverwriteKind> =
  | { readonly permit: Permit<K>; readonly objection?: undefined }
  | { readonly permit?: undefined; readonly objection: Objection };

interface Answers {
  /** Is the target still a standby of this pair? For a copier: are these keys still its own? */
  readonly target: Answer;
  /** Does the source's history contain the target's position? */
  readonly history: Answer;
  /** Does a majority of the source agree with the member that supplied the data? */
  readonly majority: Answer;
}

/**
 * @param isConfirmed true if the operator has confirmed the target in this command. An option in a
 * configuration file never counts, because it may have been set long ago.
 */
export function requestPermit<E extends Evidence>(
  evidence: E,
  isConfirmed = false,
): Decision<E['kind']> {
  const answers = answersFrom(evidence);
  const objection = objectionTo(evidence.kind, answers, isConfirmed);
  if (objection !== undefined) return { objection };
  const { history } = answers;
  const warning = history.is === 'unknown' ? history.reason : undefined;
  return { permit: new Permit<E['kind']>(evidence, warning) };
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

/** Asks the gate without taking a permit, for a dry run or the status. */
export function findObjection(evidence: Evidence, isConfirmed = false): Objection | undefined {
  return requestPermit(evidence, isConfirmed).objection;
}

/** Like `findObjection`, but ignores missing evidence about the target and failed reads. */
export function findContradiction(evidence: Evidence): Objection | undefined {
  const objection = findObjection(evidence, true);
  return objection?.kind === 'unread' ? undefined : objection;
}

/**
 * A question counts as answered with yes if this kind of evidence has no field for it. For example,
 * an undo discards the target's writes on purpose, so it does not ask about the source's history.
 */
function answersFrom(evidence: Evidence): Answers {
  return {
    target: isOwnTarget(evidence),
    history: 'history' in evidence ? containsPosition(evidence.history) : YES,
    majority: 'majority' in evidence ? evidence.majority : YES,
  };
}

function objectionTo(
  kind: OverwriteKind,
  { target, history, majority }: Answers,
  isConfirmed: boolean,
): Objection | undefined {
  if (target.is === 'no') return objection(target.isPrimary ? 'primary' : 'outdated', target);
  if (target.is === 'unknown' && target.cause === 'failed-read') return objection('unread', target);
  if (target.is === 'unknown' && !isConfirmed) return objection('unproven', target);
  // The majority is checked before the history, because data from a member that differs from the
  // majority is no evidence about the source's history.
  if (majority.is === 'no') return objection('divided', majority);
  // Other overwrites may continue, because the self-check verifies their data afterwards. A repair
  // replaces the state that the self-check uses, which would hide that member's error.
  if (majority.is === 'unknown' && kind === 'repair') return objection('divided', majority);
  if (history.is === 'no') return objection('diverged', history);
  if (history.is === 'unknown' && history.cause === 'failed-read')
    return objection('unread', history);
  return undefined;
}

function objection(kind: Objection['kind'], { reason }: { readonly reason: string }): Objection {
  return { kind, reason };
}
