import type { Configuration } from '../model/configuration.ts';
import { ARCHIVE_ERRORS } from './codes/archive.ts';
import { CONNECTION_ERRORS } from './codes/connection.ts';
import type { ErrorDescription, ErrorSection, ErrorSubject } from './codes/description.ts';
import { DESTINATION_ERRORS } from './codes/destination.ts';
import { HISTORY_ERRORS } from './codes/history.ts';
import { LEARNER_ERRORS } from './codes/learner.ts';
import { LOCAL_ERRORS } from './codes/local.ts';
import { PROMOTION_ERRORS } from './codes/promotion.ts';
import { REPLICA_ERRORS } from './codes/replica.ts';
import { REQUEST_ERRORS } from './codes/request.ts';
import { SOURCE_ERRORS } from './codes/source.ts';
import { ZOOKEEPER_ERRORS } from './codes/zookeeper.ts';
import { adviceFor } from './error-advice.ts';

/**
 * The catalogue of every error that an operator can see. `docs/reference/generated/errors.md` and `etcd-syncer explain`
 * are generated from it. Error handling must depend on an entry's `about` and `effect`, never on
 * how its code is spelled.
 */
export const ERROR_CODES = {
  ...about('request', REQUEST_ERRORS),
  ...about('source', SOURCE_ERRORS),
  ...about('source', ZOOKEEPER_ERRORS),
  ...about('learner', LEARNER_ERRORS),
  ...about('destination', DESTINATION_ERRORS),
  ...about('destination', REPLICA_ERRORS),
  ...about('connection', CONNECTION_ERRORS),
  ...about('local', LOCAL_ERRORS),
  ...about('history', HISTORY_ERRORS),
  ...about('history', ARCHIVE_ERRORS),
  ...about('promotion', PROMOTION_ERRORS),
};

export type ErrorCode = keyof typeof ERROR_CODES;

/**
 * True if untrusted input, such as a response from another version, is an error code that this
 * version knows.
 */
export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === 'string' && Object.hasOwn(ERROR_CODES, code);
}

export function actionOf(code: ErrorCode, configuration: Configuration): string {
  return adviceFor(ERROR_CODES[code], configuration);
}

/** True if the error may be transient, so that the operation should be retried. */
export function isRetried(code: ErrorCode): boolean {
  return ERROR_CODES[code].effect === 'retried';
}

/** True if a cluster's client port did not respond. */
export function isUnreachable(code: ErrorCode): boolean {
  return code === 'SOURCE_UNREACHABLE' || code === 'DEST_UNREACHABLE';
}

/** True if the source rejected the login or denied a permission. */
export function isSourceAccessDenied(code: ErrorCode): boolean {
  return code === 'SOURCE_PERMISSION' || code === 'SOURCE_UNAUTHORISED';
}

/** True if either cluster rejected the login or denied a permission. */
export function isAccessDenied(code: ErrorCode): boolean {
  return isSourceAccessDenied(code) || code === 'DEST_PERMISSION' || code === 'DEST_UNAUTHORISED';
}

/** True if the error concerns the source, or the learner in it. */
export function isAboutSource(code: ErrorCode): boolean {
  return ['source', 'learner'].includes(ERROR_CODES[code].about);
}

export function isAboutDestination(code: ErrorCode): boolean {
  return ERROR_CODES[code].about === 'destination';
}

/** True if the source, or the connection to it (including TLS), can cause this error. */
export function isSourceFailure(code: ErrorCode): boolean {
  return isAboutSource(code) || ERROR_CODES[code].about === 'connection';
}

function about<Codes extends ErrorSection>(
  subject: ErrorSubject,
  codes: Codes,
): Record<keyof Codes, ErrorDescription> {
  const described = Object.entries(codes).map(([code, description]) => [
    code,
    { ...description, about: subject },
  ]);
  return Object.fromEntries(described) as Record<keyof Codes, ErrorDescription>;
}

/** True if the source has shown that it lacks writes which were received from it, as after a restore. */
export function isHistoryLost(code: string): boolean {
  return ['SOURCE_HISTORY_DIVERGED', 'STANDBY_AHEAD', 'SOURCE_CLUSTER_MISMATCH'].includes(code);
}

/** False for an error that etcd-syncer repairs by joining the source as a new learner. */
export function isFatalSourceError(code: ErrorCode): boolean {
  return isAboutSource(code) && ERROR_CODES[code].effect !== 'reported';
}
