import { type Answer, no, noEvidence, YES } from './answer.ts';

/*
 * The gate's second question: does the source's history contain the target's position? Pure.
 *
 * A restore can keep the cluster ID, reuse terms and indexes, and bump the revision, so none of them
 * proves a history. The learner does: a restored or rebuilt cluster has never heard of it, and
 * --force-new-cluster removes it, except in older releases (listed-learner.ts).
 */

/**
 * What connects the data that the source now supplies with the position that the target has.
 * `data` says whether the source's keys continue the target's, and is absent until they are compared.
 */
export type Continuity =
  /** The target has no position: this is a first copy, or the operator has asked to start again. */
  | { readonly kind: 'first-copy' }
  /** The source's log has every entry from that position to the data. */
  | { readonly kind: 'log' }
  /**
   * The learner that supplied the position is still a member, or etcd-syncer itself replaced it, and
   * the source has not been forced. Only a rollback of its disks can have lost writes.
   */
  | { readonly kind: 'unbroken-membership'; readonly data?: Answer | undefined }
  /** The same for the learner, but the source may have kept it through --force-new-cluster. */
  | {
      readonly kind: 'listed-learner';
      readonly learnerId: bigint;
      /** True if it had several voters and at most one of them remains, as that option would leave it. */
      readonly hasLostVoters: boolean;
      readonly data?: Answer | undefined;
    }
  /**
   * Entries were missed, and the source has no learner that could prove its history, as with a
   * watch. The history counts as continued, unless `data` says otherwise.
   */
  | { readonly kind: 'gap'; readonly data?: Answer | undefined }
  /** The source has never had that learner. */
  | { readonly kind: 'unknown-learner'; readonly learnerId: bigint }
  /** An operator has removed that learner, as for `kubeadm join`, or --force-new-cluster has. */
  | {
      readonly kind: 'removed-learner';
      readonly learnerId: bigint;
      readonly data?: Answer | undefined;
    }
  /** A replica's standby has data, but lists no learner, as 0.5.0 and earlier recorded none. */
  | { readonly kind: 'unrecorded'; readonly data?: Answer | undefined };

/** A continuity that the data can confirm or contradict. */
export type Comparable = Extract<
  Continuity,
  { kind: 'unbroken-membership' | 'listed-learner' | 'removed-learner' | 'unrecorded' }
>;

export interface HistoryEvidence {
  readonly continuity: Continuity;
  /** The source's revisions that the target and the new data are at, if both are certain. */
  readonly revisions?: { readonly target: number; readonly data: number } | undefined;
}

export function containsPosition({ continuity, revisions }: HistoryEvidence): Answer {
  if (continuity.kind === 'first-copy') return YES;
  if (revisions !== undefined && revisions.target > revisions.data)
    return no(
      `the standby is at revision ${revisions.target}, ahead of the primary at revision ${revisions.data}`,
    );
  switch (continuity.kind) {
    case 'log':
      return YES;
    case 'unbroken-membership':
      return continuity.data?.is === 'no' ? continuity.data : YES;
    case 'gap':
      return continuity.data ?? YES;
    case 'unknown-learner':
      return no(
        `no member of the primary has a record of the former learner ${continuity.learnerId.toString(16)}: the source was restored from a backup or rebuilt`,
      );
    case 'listed-learner':
      return decidedBy(
        continuity.data,
        `the primary has not shown that it has the standby's last writes, and its etcd release may have kept learner ${continuity.learnerId.toString(16)} through --force-new-cluster`,
      );
    case 'removed-learner':
      return decidedBy(
        continuity.data,
        `learner ${continuity.learnerId.toString(16)} was removed from the primary, which may have lost writes since, as after --force-new-cluster`,
      );
    case 'unrecorded':
      return decidedBy(
        continuity.data,
        'the standby has no record of the learner that supplied its data',
      );
  }
}

/** @param doubt the reason to give if the data has no evidence either */
function decidedBy(data: Answer | undefined, doubt: string): Answer {
  const isInconclusive =
    data === undefined || (data.is === 'unknown' && data.cause === 'no-evidence');
  return isInconclusive ? noEvidence(doubt) : data;
}

/**
 * What the source's data must show to continue the target's:
 * - `last-write`: it has the target's last write, and so all earlier ones.
 * - `no-vanished-key`: it has each key that the target has, or a write that followed its creation.
 *   The source may then still have lost a write, but only one that a client has since replaced.
 */
export type Proof = 'last-write' | 'no-vanished-key';

/**
 * After an ordinary outage, the last write has often been overwritten and compacted. It is therefore
 * required only if something suggests that the source was forced.
 */
export function proofFor(continuity: Continuity): Proof {
  const isUnsuspected = continuity.kind === 'listed-learner' && !continuity.hasLostVoters;
  return isUnsuspected ? 'no-vanished-key' : 'last-write';
}

/**
 * Returns the reason why the primary's raft log cannot contain `revision`, or undefined if it can.
 *
 * @param logStart a lower bound for the revision at which the log began: the primary's revision
 * minus its raft index. An entry creates at most one revision, but a restore can add any number.
 * @param revision the revision that replication has reached, or 0 if it has reached none
 */
export function findLogStartConflict(logStart: number, revision: number): string | undefined {
  if (revision === 0 || logStart <= revision) return undefined;
  return `the primary's raft log begins at revision ${logStart} or later, and replication had reached revision ${revision}, so the primary was restored from a backup in between`;
}
