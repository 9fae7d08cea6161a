import { type Answer, no, noEvidence, YES } from './answer.ts';

/*
 * The gate's second question: does the source's history contain the target's position? Pure.
 *
 * A restore can keep the cluster ID, reuse terms and indexes, and bump the revision, so none of them
 * proves a history. The learner does: a restored or rebuilt cluster has never heard of it, and
 * --force-new-cluster removes it.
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
   * The learner that supplied the position is still a member, or etcd-syncer itself replaced it.
   * The gate ignores `data` here, because a difference may mean that the standby is corrupt. The
   * caller uses it to decide whether to save the standby's data, and whether to keep that save.
   */
  | { readonly kind: 'unbroken-membership'; readonly data?: Answer | undefined }
  /**
   * Entries were missed, and the source has no learner that could prove its history, as with a
   * watch. The history counts as continued.
   */
  | { readonly kind: 'gap' }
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
    case 'unbroken-membership':
    case 'gap':
      return YES;
    case 'unknown-learner':
      return no(
        `no member of the primary has a record of the former learner ${continuity.learnerId.toString(16)}: the source was restored from a backup or rebuilt`,
      );
    case 'removed-learner':
    case 'unrecorded':
      if (continuity.data !== undefined && continuity.data.is !== 'unknown') return continuity.data;
      if (continuity.data?.cause === 'failed-read') return continuity.data;
      if (continuity.kind === 'unrecorded')
        return noEvidence('the standby has no record of the learner that supplied its data');
      return noEvidence(
        `learner ${continuity.learnerId.toString(16)} was removed from the primary, which may have lost writes since, as after --force-new-cluster`,
      );
  }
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
