import {
  IF_KUBERNETES,
  type IssueKind,
  type PromotionIssue,
} from '../../contract/promotion/issues.ts';
import type { PromotionStatus } from '../../contract/promotion/types.ts';

/** Parts of the warnings of 0.4.0 and earlier, which sent no kinds. The first match counts. */
const RELEASED_TEXTS: readonly (readonly [string, IssueKind])[] = [
  ['than the standby received', 'known-loss'],
  ['any writes that the primary acknowledged but never sent are lost', 'possible-loss'],
  ["the standby will reject its clients' writes", 'rejects-writes'],
  [`${IF_KUBERNETES}the primary record is closed`, 'record-may-be-closed'],
  ['the primary record is closed to clients', 'record-closed'],
  ['this promotion is unsafe for Kubernetes', 'record-would-close'],
  ['named like a lock or an election', 'locks'],
];

/** A command may be newer than the running service. This is the only place that reads a warning's text. */
export function withKinds(status: PromotionStatus): PromotionStatus {
  return { ...status, warnings: status.warnings.map(withKind) };
}

function withKind(issue: PromotionIssue): PromotionIssue {
  const [, kind] = RELEASED_TEXTS.find(([part]) => issue.text.includes(part)) ?? [];
  if (issue.kind !== undefined || kind === undefined) return issue;
  const [, command] = /`(etcd-syncer promote --confirm-primary=.+?)`/.exec(issue.text) ?? [];
  return { ...issue, kind, ...(command && { command }) };
}
