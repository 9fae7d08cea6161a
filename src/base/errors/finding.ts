import type { CheckName } from './check-name.ts';
import type { ErrorCode } from './error-codes.ts';
import { toSyncerError } from './errors.ts';

/**
 * The result of one check by `preflight` or `config`. A `notice` is not a fault, but a fact that
 * the operator should weigh for their deployment. `unknown` means that the check could not be run,
 * which is not a failure.
 */
type FindingState = 'ok' | 'notice' | 'warning' | 'error' | 'unknown';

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
