import { type Answer, no, noEvidence, YES } from './answer.ts';

/*
 * The gate's second question: does the source's history contain the target's position? Pure.
 *
 * A restore can keep the cluster ID, reuse terms and indexes, and bump the revision, so none of them
 * proves a history. The learner does: a restored or rebuilt cluster has never heard of it, and
 * --force-new-cluster removes it.
 */

/** What connects the data that the source now supplies with the position that the target has. */
export type Continuity =
  /** The target has no position: this is a first copy, or the operator has asked to start again. */
  | { readonly kind: 'first-copy' }
  /** The source's log has every entry from that position to the data. */
  | { readonly kind: 'log' }
  /**
   * The learner that supplied the position is still a member, or etcd-syncer itself replaced it.
   * `data` is as for `removed-learner`. If it is no, the overwrite is still permitted, because the
   * standby may be the corrupt cluster, but the save of its data is kept.
   */
  | { readonly kind: 'unbroken-membership'; readonly data?: Answer | undefined }
  /**
   * Entries were missed, and the source has no learner that could prove its history, as with a
   * watch. The history counts as continued.
   */
  | { readonly kind: 'gap' }
  /** The source has never had that learner. */
  | { readonly kind: 'unknown-learner'; readonly learnerId: bigint }
  /**
   * Something else removed that learner: an operator, as for `kubeadm join`, or --force-new-cluster.
   * `data` says whether the source's keys continue the target's, if they could be compared.
   */
  | {
      readonly kind: 'removed-learner';
      readonly learnerId: bigint;
      readonly data?: Answer | undefined;
    }
  /** A replica's standby has data, but lists no learner, as after 0.5.0. */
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
 * Returns the reason why a raft log that started at `logStart` cannot continue from `revision`, or
 * undefined if it can. An entry creates at most one revision, but a restore can add any number.
 */
export function findLogStartConflict(logStart: number, revision: number): string | undefined {
  if (revision === 0 || logStart <= revision) return undefined;
  return `the primary's raft log begins at revision ${logStart} or later, and replication had reached revision ${revision}, so the primary was restored from a backup in between`;
}
