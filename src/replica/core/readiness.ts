import { type ErrorCode, isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { formatBytes } from '../../base/util/units.ts';
import { quorumOf } from './adoption.ts';

/*
 * Decides whether a cluster is fit to serve the source's clients. The verdict, promotion, switchover,
 * failback and their dry runs all use these rules.
 */

/** A database that fills this much of its quota has no room for the next writes. */
const FULL_RATIO = 0.99;

/** What a member says about itself. A figure is missing if it could not be read. */
export interface MemberReport {
  readonly name: string;
  /** Why it could not be seen to apply the committed entries. */
  readonly applyFailure?: string | undefined;
  /** True if it was not asked, because it is known not to follow the leader. */
  readonly isAbsent?: boolean;
  /** Why its client port cannot be used with the root role. */
  readonly accessFailure?: string | undefined;
  /** True if that failure is a wrong password. The standby has the source's users. */
  readonly isLoginRejected?: boolean;
  readonly revision?: number | undefined;
  readonly term?: number;
  readonly leases?: number | undefined;
  readonly watches?: number;
  readonly databaseBytes?: number | undefined;
  readonly quotaBytes?: number | undefined;
  /** True if it has asked its leader for a NOSPACE alarm. */
  readonly wantsSpaceAlarm?: boolean;
  readonly hasCorruptAlarm?: boolean;
  /** True if it has a NOSPACE alarm, which a standby can only inherit. */
  readonly hasSpaceAlarm?: boolean;
  /** True if it has inherited the write fence, which is no sign of a full database. */
  readonly hasWriteFence?: boolean;
}

export interface Problem {
  readonly code: ErrorCode;
  readonly text: string;
  /** True if it stops a planned operation. Nothing stops a failover. */
  readonly isBlocker: boolean;
  /** Set if it affects only clients that keep using the source. */
  readonly endsWithPromotion?: true;
}

/** How many members must be applying entries. */
export type Needed = 'all' | 'majority';

/** @param reports one for each real member */
export function assessMembers(
  reports: readonly MemberReport[],
  needed: Needed,
): readonly Problem[] {
  const applying = reports.filter(({ applyFailure }) => applyFailure === undefined);
  const areTooFew =
    applying.length < (needed === 'all' ? reports.length : quorumOf(reports.length));
  const problems = reports.flatMap(report => assessQuota(report) ?? []);
  if (reports.some(({ hasCorruptAlarm }) => hasCorruptAlarm)) {
    const text = 'a CORRUPT alarm makes the members reject reads and writes';
    problems.push({ code: 'STANDBY_ALARM', text, isBlocker: true });
  }
  for (const { name, applyFailure, accessFailure, isLoginRejected } of reports) {
    if (applyFailure !== undefined) {
      const text = `member ${name} is not applying entries (${applyFailure})`;
      problems.push({ code: 'STANDBY_NOT_APPLYING', text, isBlocker: areTooFew });
    } else if (accessFailure !== undefined && isLoginRejected) {
      const text = `member ${name} rejects the primary's login, so its data is not verified and a failover may not cancel its watches (${accessFailure})`;
      problems.push({ code: 'SOURCE_UNAUTHORISED', text, isBlocker: false });
    } else if (accessFailure !== undefined) {
      const text = `the client port of member ${name} is unusable, so its data is not verified and a failover may not cancel its watches (${accessFailure})`;
      problems.push({ code: 'STANDBY_CLIENT_PORT', text, isBlocker: false });
    }
  }
  return problems;
}

/**
 * For reports made while the source served no read. The members' reads wait for the source, so their
 * failures say nothing, unless another member's read succeeded.
 */
export function excuseFailedReads(reports: readonly MemberReport[]): readonly MemberReport[] {
  if (reports.some(({ applyFailure }) => applyFailure === undefined)) return reports;
  return reports.map(report => (report.isAbsent ? report : { ...report, applyFailure: undefined }));
}

/** Orders problems for the verdict: a rejected login or a missing role also fails other checks. */
export function deniedAccessFirst(a: Problem, b: Problem): number {
  return Number(isSourceAccessDenied(b.code)) - Number(isSourceAccessDenied(a.code));
}

export function isOverQuota(databaseBytes: number, quotaBytes: number): boolean {
  return databaseBytes >= FULL_RATIO * quotaBytes;
}

export function assessQuota({
  name,
  databaseBytes,
  quotaBytes,
  wantsSpaceAlarm,
}: MemberReport): Problem | undefined {
  const hasFigures = databaseBytes !== undefined && quotaBytes !== undefined;
  if (!(hasFigures ? isOverQuota(databaseBytes, quotaBytes) : wantsSpaceAlarm)) return undefined;
  const figures = hasFigures
    ? ` (${formatBytes(databaseBytes)} of ${formatBytes(quotaBytes)})`
    : '';
  const text = `the data exceeds the quota of member ${name}${figures}, so it would reject writes as a primary`;
  return { code: 'STANDBY_SPACE', text, isBlocker: true };
}

/**
 * Describes a member whose revision proves that it applied some entry differently. The source may
 * be receiving writes, so its revision is read `before` the members catch up and `after` they report.
 */
export function findRevisionDifference(
  reports: readonly MemberReport[],
  before: number,
  after: number,
): string | undefined {
  for (const { name, revision, applyFailure } of reports) {
    if (revision === undefined || applyFailure !== undefined) continue;
    if (revision < before || revision > after)
      return `member ${name} has applied every entry and is at revision ${revision}, but the primary is at ${revision < before ? before : after}`;
  }
  return undefined;
}

/** Returns the blockers and the warnings as texts, each with the way to its remedy. */
export function describeProblems(problems: readonly Problem[]): {
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
} {
  return {
    blockers: problems.filter(({ isBlocker }) => isBlocker).map(describeProblem),
    warnings: problems.filter(({ isBlocker }) => !isBlocker).map(describeProblem),
  };
}

export function describeProblem({ code, text }: Problem): string {
  return `${text}: see \`etcd-syncer explain ${code}\``;
}
