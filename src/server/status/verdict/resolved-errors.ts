import {
  ERROR_CODES,
  type ErrorCode,
  isAboutSource,
  isErrorCode,
} from '../../../base/errors/error-codes.ts';
import { situationOf } from '../situation.ts';
import type { Status } from '../status.ts';
import { RETRIED_WITHIN_MS } from './verdict.ts';

type RecentError = Status['last_errors'][number];

/** A replica lists these among its `problems` for as long as they last. */
const LISTED_PROBLEMS: readonly ErrorCode[] = [
  'STANDBY_ALARM',
  'STANDBY_CLIENT_PORT',
  'STANDBY_INDEX_GAP',
  'STANDBY_KEEPALIVES',
  'STANDBY_NOT_APPLYING',
  'STANDBY_SPACE',
];

/**
 * Marks the errors that replication has recovered from. Pure.
 *
 * @param status with its overview
 */
export function withResolvedErrors<T extends Status>(status: T): T {
  const last_errors = status.last_errors.map(({ resolved: _resolved, ...error }) =>
    isResolved(error, status) ? { ...error, resolved: true as const } : error,
  );
  return { ...status, last_errors };
}

/**
 * The evidence is that the destination has caught up with a later moment. That says nothing of a
 * problem that never held replication up, or of a member that replication can do without.
 */
function isResolved({ at, code }: RecentError, status: Status): boolean {
  const { overview, verdict, replicated_at = '' } = status;
  if (overview === undefined || !isErrorCode(code) || verdict?.code === code) return false;
  // A passive instance replicates nothing, but an active one proves that the adoption is over.
  if (code === 'ADOPTION_WAITING' && situationOf(status) === 'passive') return true;
  const { about, effect } = ERROR_CODES[code];
  if (about === 'request' || about === 'promotion' || about === 'history') return false;
  if (effect === 'reported' && code !== 'REPLICATION_STALLED' && !hasEnded(code, status))
    return false;
  const members = [
    ...(about === 'destination' ? [] : overview.source.members),
    ...(isAboutSource(code) ? [] : overview.destination.members),
  ];
  if (members.some(({ state }) => state === 'down')) return false;
  return Date.parse(replicated_at) > Date.parse(at) + RETRIED_WITHIN_MS;
}

function hasEnded(code: ErrorCode, { replica }: Status): boolean {
  if (replica === undefined || !LISTED_PROBLEMS.includes(code)) return false;
  return replica.problems.every(each => each.code !== code && each.code !== 'STANDBY_UNCOMPARED');
}
