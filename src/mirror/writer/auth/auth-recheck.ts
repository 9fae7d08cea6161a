import type { AuthState } from '../../../base/model/changes.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';
import { retrySubjects } from './retry-held.ts';

/** Delay from an unanswered request to the first check of its user or role. */
const FIRST_DELAY_MS = 30_000;
/** Checks end once the delay would exceed this. */
const MAX_DELAY_MS = 24 * 3_600_000;

export interface AuthRecheckOptions {
  readonly commits: GuardedCommits;
  /** Aborted when the writer stops. */
  readonly signal: AbortSignal;
  /** Defaults to FIRST_DELAY_MS. */
  readonly authRecheckMs?: number | undefined;
  readonly onDue: () => void;
}

/**
 * Rechecks a user or role after a request about it got no response. A member that was paused or
 * partitioned may apply the request when it returns, overwriting later changes, and auth requests
 * cannot be made conditional. The delay doubles after each check, so a late change stays in effect
 * for at most about as long as it took to arrive.
 */
export class AuthRecheck {
  readonly #destination: DestinationParts;
  readonly #options: AuthRecheckOptions;
  readonly #timers = new Map<string, NodeJS.Timeout>();
  readonly #due = new Set<string>();

  constructor(parts: DestinationParts, options: AuthRecheckOptions) {
    this.#destination = parts;
    this.#options = options;
    options.signal.addEventListener('abort', () => {
      for (const timer of this.#timers.values()) clearTimeout(timer);
    });
  }

  get isDue(): boolean {
    return this.#due.size > 0;
  }

  /** The subjects that are still to be checked, now or later. */
  get subjects(): readonly string[] {
    return [...new Set([...this.#due, ...this.#timers.keys()])];
  }

  /**
   * Schedules the checks for a subject.
   *
   * @param subject names a user, a role, or the enabling of auth; see auth-subject.ts
   */
  schedule(subject: string): void {
    this.#scheduleCheck(subject, this.#options.authRecheckMs ?? FIRST_DELAY_MS);
  }

  /**
   * Brings the users and roles that are due to their state at the source. No other write may be in
   * flight.
   */
  async run(wanted: AuthState): Promise<void> {
    const { client, auth, logger } = this.#destination;
    const { commits } = this.#options;
    const subjects = new Set(this.#due);
    this.#due.clear();
    if (auth === undefined) return;
    // Unlike transactions, auth requests cannot be made conditional on the checkpoint key. So first
    // commit an empty transaction, which fails if another process has taken over.
    await commits.commit(commits.checkpoint as Checkpoint, new Map());
    const retry = commits.retry.bind(commits);
    await retrySubjects(subjects, { client, auth, wanted, retry });
    const text = 'resynchronized users and roles after an auth request got no response';
    logger.info({ subjects: [...subjects] }, text);
  }

  #scheduleCheck(subject: string, waitMs: number): void {
    clearTimeout(this.#timers.get(subject));
    this.#timers.delete(subject);
    if (waitMs > MAX_DELAY_MS || this.#options.signal.aborted) return;
    const markDue = (): void => {
      this.#due.add(subject);
      this.#scheduleCheck(subject, waitMs * 2);
      this.#options.onDue();
    };
    this.#timers.set(subject, setTimeout(markDue, waitMs).unref());
  }
}
