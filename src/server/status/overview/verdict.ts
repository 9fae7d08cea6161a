import { isErrorCode } from '../../../base/errors/error-codes.ts';
import { capitalize, type Verdict } from '../../../status/assessment.ts';
import { hasLostSource } from '../figures.ts';
import type { AssessedStatus, Condition, ConditionName, Status } from '../status.ts';
import { lagHeadline } from '../verdict/verdict.ts';
import type { ConditionOverview } from './types.ts';

/* A problem is stated once, in the verdict. The rest of the overview asks here what that covers. Pure. */

const LABELS: Partial<Record<ConditionName, string>> = {
  source: 'primary',
  destination: 'standby',
  old_source: 'old primary',
};

/** Ends the advice with the command that explains the verdict's code. */
export function describeVerdict(status: Omit<AssessedStatus, 'overview'>): Verdict {
  const { verdict } = status;
  const background = describeBackground(status);
  if (background === undefined) return verdict;
  return { ...verdict, action: verdict.action ? `${verdict.action} ${background}` : background };
}

export function describeBackground({ verdict, old_source }: Status): string | undefined {
  if (verdict?.code === undefined || !isErrorCode(verdict.code)) return undefined;
  // The name of that code would suggest that a cluster which is down has been seen to take writes.
  if (verdict.code === 'OLD_SOURCE_WRITABLE' && old_source?.state === 'unreachable')
    return undefined;
  return `For the background, run \`etcd-syncer explain ${verdict.code}\`.`;
}

export function describeConditions(status: Omit<AssessedStatus, 'overview'>): ConditionOverview[] {
  return status.conditions.map(condition => ({
    name: LABELS[condition.name] ?? condition.name,
    state: condition.state,
    evidence: condition.evidence,
    ...(isInVerdict(condition, status) && { in_verdict: true }),
  }));
}

export function isOutageInVerdict(status: Status): boolean {
  const { verdict, phase } = status;
  const blamesSource = verdict?.state === 'bad' && verdict.side === 'source';
  return blamesSource && phase !== 'stopped' && hasLostSource(status);
}

export function isInVerdict({ name, state, evidence, code }: Condition, status: Status): boolean {
  const { verdict } = status;
  if (verdict === undefined) return false;
  // The answer about the standby's data has the figure.
  if (name === 'lag' && state === 'met') return true;
  if (name === 'lag' && verdict.text === lagHeadline(status)) return true;
  if (name === 'source' && isOutageInVerdict(status)) return true;
  if (name === 'old_source' && code !== undefined) return code === verdict.code;
  const stated = `${verdict.text} ${verdict.detail}`;
  return stated.includes(evidence) || stated.includes(capitalize(evidence));
}
