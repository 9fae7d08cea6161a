import type { CheckName } from './check-name.ts';
import { type ErrorCode, isAccessDenied } from './error-codes.ts';
import { errorText, toSyncerError } from './errors.ts';

/**
 * The result of one check by `preflight` or `config`. A `notice` is not a fault, but a fact that
 * the operator should weigh for their deployment. `skipped` means that the check cannot be made in
 * this set-up, or not yet. `unknown` means that it should have been possible, but its read failed,
 * so `preflight` does not pass.
 */
type FindingState = 'ok' | 'notice' | 'warning' | 'error' | 'skipped' | 'unknown';

export interface Finding {
  /** The subject of the check, in a few words. */
  readonly check: CheckName;
  readonly state: FindingState;
  readonly code?: ErrorCode;
  readonly text: string;
}

export function ok(check: CheckName, text: string): Finding {
  return { check, state: 'ok', text };
}

export function notice(check: CheckName, code: ErrorCode, text: string): Finding {
  return { check, state: 'notice', code, text };
}

export function warning(check: CheckName, code: ErrorCode, text: string): Finding {
  return { check, state: 'warning', code, text };
}

export function failed(check: CheckName, code: ErrorCode, text: string): Finding {
  return { check, state: 'error', code, text };
}

export function unknown(check: CheckName, text: string): Finding {
  return { check, state: 'unknown', text };
}

export function skipped(check: CheckName, text: string): Finding {
  return { check, state: 'skipped', text };
}

/** For a failed read that replication does not need, and that a user without root may be denied. */
export function unread(check: CheckName, problem: string, error: unknown): Finding {
  const text = `${problem}: ${errorText(error)}`;
  return isAccessDenied(toSyncerError(error).code) ? skipped(check, text) : unknown(check, text);
}

/** Runs a check, and turns an exception into a finding with the state 'error'. */
export async function collectFindings(
  check: CheckName,
  work: () => Promise<Finding | readonly Finding[]>,
): Promise<readonly Finding[]> {
  try {
    return [await work()].flat();
  } catch (error) {
    const { code, message } = toSyncerError(error);
    return [failed(check, code, message)];
  }
}
