import { type SyncerError, toOperationError } from '../../../base/errors/errors.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { startRepeating } from '../../../base/util/pause.ts';
import { LOGIN_RETRY_MS } from '../../../etcd/client/auth-token.ts';

const TICK_MS = 500;
/** A result is dropped once its successor is this late. */
const OVERDUE_MS = 30_000;

export type PollResult<T> =
  | { readonly value: T; readonly error?: undefined }
  | { readonly value?: undefined; readonly error: SyncerError };

interface PollOptions<T> {
  /** Names the state that a result is about; undefined while none is needed. */
  readonly subject: () => string | undefined;
  /** Nothing waits for it once the signal is aborted. */
  readonly read: (subject: string, signal: AbortSignal) => Promise<T>;
  /** Drops what `read` keeps open: after a failure, for a new subject, and at the end. */
  readonly release?: () => void;
  readonly intervalMs: number;
}

/** Keeps the result of a slow check at hand for /status, which cannot wait for I/O. */
export class Poll<T> {
  readonly #options: PollOptions<T>;
  #last:
    | { readonly subject: string; readonly result: PollResult<T>; readonly dueMs: number }
    | undefined;

  constructor(options: PollOptions<T>) {
    this.#options = options;
  }

  /** undefined unless there is a recent result about the present subject. */
  get result(): PollResult<T> | undefined {
    const last = this.#last;
    if (last === undefined || last.subject !== this.#options.subject()) return undefined;
    return performance.now() < last.dueMs + OVERDUE_MS ? last.result : undefined;
  }

  start(): AsyncDisposable {
    const polling = startRepeating(signal => this.#readIfDue(signal), TICK_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        await polling[Symbol.asyncDispose]();
        this.#options.release?.();
      },
    };
  }

  async #readIfDue(signal: AbortSignal): Promise<void> {
    const { read, release, intervalMs } = this.#options;
    const subject = this.#options.subject();
    if (this.#last !== undefined && subject !== this.#last.subject) {
      this.#last = undefined;
      release?.();
    }
    if (subject === undefined || performance.now() <= (this.#last?.dueMs ?? -1)) return;
    const result: PollResult<T> = await orAborted(read(subject, signal), signal).then(
      value => ({ value }),
      (error: unknown) => ({ error: toOperationError(error) }),
    );
    if (signal.aborted) return;
    if (result.error !== undefined) release?.();
    const delayMs = result.error?.code === 'DEST_UNAUTHORISED' ? LOGIN_RETRY_MS : intervalMs;
    // The first tick after this time is the last one within the delay.
    this.#last = { subject, result, dueMs: performance.now() + delayMs - TICK_MS };
  }
}
