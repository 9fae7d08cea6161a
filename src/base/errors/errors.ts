import type { NextStep } from '../model/next-step.ts';
import type { ErrorCode } from './error-codes.ts';

interface SyncerErrorOptions extends ErrorOptions {
  readonly next?: NextStep;
  readonly result?: object;
}

/**
 * The type of every error that an operator can see. The catalogue in error-codes.ts explains each
 * code.
 */
export class SyncerError extends Error {
  readonly code: ErrorCode;
  /** Structured context for logs. Must never contain a key's value, a password or a hash. */
  readonly details: Readonly<Record<string, unknown>>;
  /** Replaces the catalogue's advice in the verdict, while a service keeps meeting this error. */
  readonly next: NextStep | undefined;
  /** The fields that --json prints beside `code` and `message`. They are public, unlike `details`. */
  readonly result: object | undefined;

  constructor(
    code: ErrorCode,
    message: string,
    details: Readonly<Record<string, unknown>> = {},
    { next, result, ...options }: SyncerErrorOptions = {},
  ) {
    super(message, options);
    this.next = next;
    this.result = result;
    this.name = 'SyncerError';
    this.code = code;
    this.details = details;
  }
}

/** Any file operation can fail with these, and no socket does. */
const DISK_FAILURES = ['EIO', 'EROFS', 'ENOSPC', 'EDQUOT'];

/**
 * Returns a SyncerError unchanged, and wraps anything else with the original as its cause: a disk's
 * failure as DATA_DIR, and the rest as INTERNAL.
 */
export function toSyncerError(error: unknown): SyncerError {
  if (error instanceof SyncerError) return error;
  const code = DISK_FAILURES.includes(systemCode(error) ?? '') ? 'DATA_DIR' : 'INTERNAL';
  return new SyncerError(code, errorText(error), {}, { cause: error });
}

/** The reason with which `withTimeout` aborts. Its name makes it count as an abort. */
export class Timeout extends Error {
  override readonly name = 'AbortError';

  constructor(timeoutMs: number) {
    super(`no response within ${Math.round(timeoutMs) / 1_000} s`);
  }
}

/** Node.js's own functions wrap a signal's reason in an AbortError. */
function timeoutIn(error: Error): Timeout | undefined {
  return isAbort(error) ? [error, error.cause].find(each => each instanceof Timeout) : undefined;
}

export function errorText(error: unknown): string {
  return error instanceof Error ? (timeoutIn(error) ?? error).message : String(error);
}

/**
 * Returns the code of a Node.js system error, such as ENOENT or ECONNREFUSED; undefined for other
 * errors.
 */
export function systemCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

/** True if a local write has failed for lack of space. LMDB reports only the system's text. */
export function isDiskFull({ code, message }: SyncerError): boolean {
  const isLocal = ['LOG_WRITE', 'STATE_WRITE', 'DATA_DIR', 'SNAPSHOT_WRITE'].includes(code);
  return isLocal && /ENOSPC|EDQUOT|No space left on device/.test(message);
}

export function isAbort(error: unknown): error is Error & { name: 'AbortError' } {
  return error instanceof Error && error.name === 'AbortError';
}

/**
 * Like `toSyncerError`, for the error that ended an operation such as a promotion. An abort is not
 * a bug there. Node.js wraps the signal's reason in an AbortError, so the reason is unwrapped.
 */
export function toOperationError(error: unknown): SyncerError {
  if (!isAbort(error)) return toSyncerError(error);
  if (error.cause instanceof SyncerError) return error.cause;
  const reason =
    timeoutIn(error)?.message ?? 'etcd-syncer stopped or restarted replication meanwhile';
  const text = `${reason}: see \`etcd-syncer status\``;
  return new SyncerError('INTERRUPTED', text, {}, { cause: error });
}
