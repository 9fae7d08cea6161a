import type { ErrorCode } from '../base/errors/error-codes.ts';
import type { DifferingMember } from '../clusters/differing-members.ts';
import { clientsToStop, describeCauses, describeClosed } from '../clusters/primary/closed.ts';
import {
  type ClosedReason,
  confirmationCommand,
  type PrimaryRecord,
  type Roles,
} from '../clusters/primary/record.ts';
import { type AlarmName, warnOfAlarm } from '../etcd/alarms.ts';

/** What a warning means for the report and the verdict. Most warnings are only shown, and have no kind. */
export type IssueKind =
  /** Counts the writes that were lost. */
  | 'known-loss'
  /** Says since when writes may have been lost. */
  | 'possible-loss'
  /** The operator has chosen it, and nothing can remedy it. */
  | 'accepted-cost'
  /** The accepted cost of --skip-compaction. */
  | 'keeps-lost-writes'
  | 'rejects-writes'
  | 'record-closed'
  /** The record could not be read, and is closed if the cluster holds Kubernetes' data. */
  | 'record-may-be-closed'
  | 'record-would-close'
  /** A restart of the kind `locks` says the same. */
  | 'locks'
  /** A replica that is to rehearse has watchers. */
  | 'standby-watchers'
  /** Not needed to decide, or said again when it matters. The text shows it only with --verbose. */
  | 'detail'
  /** An option of the command did not apply, or not in full. */
  | 'ignored-option';

/** A blocker or a warning, with advice on what to do. */
export interface PromotionIssue {
  /** undefined = the issue has no code in the error catalogue. */
  readonly code?: ErrorCode;
  readonly kind?: IssueKind;
  /** The command that resolves it. */
  readonly command?: string;
  /** Why the primary record is closed, or would be. */
  readonly closed_for?: readonly ClosedReason[] | undefined;
  /** The flag that an `ignored-option` is about. */
  readonly flag?: string;
  readonly text: string;
}

export const MAY_KEEP_LOST_WRITES: PromotionIssue = {
  kind: 'keeps-lost-writes',
  text: 'with --skip-compaction, a watcher may keep a write that was lost',
};

export const IF_KUBERNETES = 'if this cluster serves Kubernetes, ';

export function issueOf(warning: PromotionIssue | string): PromotionIssue {
  return typeof warning === 'string' ? { text: warning } : warning;
}

export function isAboutClosedRecord({ kind }: PromotionIssue): boolean {
  return kind === 'record-closed' || kind === 'record-may-be-closed';
}

/** A dry run's warning. There is none without a reason. */
export function wouldCloseIssues(
  reasons: readonly ClosedReason[],
  remedy: string,
): readonly PromotionIssue[] {
  if (reasons.length === 0) return [];
  const text = `gateways would hold their clients until you have stopped ${clientsToStop(reasons)} and confirmed the new primary, because ${describeCauses(reasons)}. To avoid that, ${remedy}`;
  return [{ kind: 'record-would-close', closed_for: reasons, text }];
}

export function closedRecordIssue(
  record: Roles & Pick<PrimaryRecord, 'closedFor'>,
  isCertain = true,
): PromotionIssue {
  return {
    kind: isCertain ? 'record-closed' : 'record-may-be-closed',
    command: confirmationCommand(record),
    closed_for: record.closedFor,
    text: `${isCertain ? '' : IF_KUBERNETES}${describeClosed(record)}`,
  };
}

export function alarmIssue(alarm: AlarmName, endpoints?: string): PromotionIssue {
  return { kind: 'rejects-writes', text: warnOfAlarm(alarm, endpoints) };
}

export function differingMemberIssue({ name }: DifferingMember): PromotionIssue {
  const text = `member ${name} has other data than the rest, and is left out of the endpoints: stop it before clients connect, since a load balancer would still use it, and replace it later`;
  return { code: 'STANDBY_DIFFERS', text };
}

export function missedWritesIssue(count: number, advice = ''): PromotionIssue {
  const text = `the old primary accepted ${count} more ${count === 1 ? 'write' : 'writes'} than the standby received (the count may include expired leases)${advice}`;
  return { kind: 'known-loss', text };
}
