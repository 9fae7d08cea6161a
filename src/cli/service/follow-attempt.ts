import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Status } from '../../server/status/status.ts';
import { follow, type Output, type Polled, type Polling, StepPrinter } from './follow.ts';

/** What /status says about an attempt at any operation. */
interface AttemptView {
  readonly step: string;
  readonly waiting_for?: string | undefined;
  readonly interrupted?: boolean | undefined;
  readonly error?: { readonly code: string; readonly message: string } | undefined;
}

interface Following<Attempt> extends Polling {
  /**
   * Finds the attempt in the status, which is undefined while the process is unreachable. Returns
   * undefined to keep waiting, and throws if the attempt is gone.
   *
   * @param show prints why there is no attempt to show
   */
  readonly attemptOf: (
    status: Status | undefined,
    show: (text: string) => void,
  ) => Attempt | undefined | Promise<Attempt | undefined>;
  /** Describes a step that is in progress, with what it waits for. */
  readonly describe: (attempt: Attempt) => string;
  /** Ends the following before the attempt has an outcome. */
  readonly isPast?: (attempt: Attempt) => boolean;
  readonly output?: Output;
}

/**
 * Prints each step of an operation, and returns its attempt once that is completed or rolled back.
 * Throws the error that has left it unfinished, if one has.
 */
export async function followAttempt<Attempt extends AttemptView>(
  running: Polled,
  { attemptOf, describe, isPast, output = process.stderr, ...polling }: Following<Attempt>,
): Promise<Attempt> {
  using steps = new StepPrinter(output);
  return await follow(running, polling, async status => {
    const attempt = await attemptOf(status, text => steps.show(text));
    if (attempt === undefined) return undefined;
    const { step, interrupted, error } = attempt;
    if (interrupted && error) throw new SyncerError(error.code as ErrorCode, error.message);
    if (step === 'completed' || step === 'rolled-back' || isPast?.(attempt)) return attempt;
    steps.showWaiting(describe({ ...attempt, waiting_for: undefined }), describe(attempt));
    return undefined;
  });
}
