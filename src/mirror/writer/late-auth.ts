import type { AuthState } from '../../base/model/changes.ts';
import { settleSubjects } from './auth/settle-held.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { DestinationParts } from './parts.ts';
import type { Checkpoint } from './types.ts';

/** Time from giving up a request to the first check of its user or role. */
const FIRST_MS = 30_000;
/** The longest time between two checks. */
const LAST_MS = 24 * 3_600_000;

export interface LateAuthOptions {
  readonly commits: GuardedCommits;
  /** Aborted when nothing is written any more. */
  readonly signal: AbortSignal;
  /** FIRST_MS unless given. */
  readonly lateAuthMs?: number | undefined;
  readonly onDue: () => void;
}

/**
 * Sets users and roles again when a request about them had no answer. A member that was paused or cut off may apply the
 * request when it is back, on top of later changes, and auth requests cannot be conditional. The wait doubles after
 * each check, so that a late change hardly stays for longer than it took to arrive.
 */
export class LateAuth {
  readonly #parts: DestinationParts;
  readonly #options: LateAuthOptions;
  readonly #timers = new Map<string, NodeJS.Timeout>();
  readonly #due = new Set<string>();

  constructor(parts: DestinationParts, options: LateAuthOptions) {
    this.#parts = parts;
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

  /** @param subject a user or role, in the form that `auth settle` takes */
  note(subject: string): void {
    this.#lookAfter(subject, this.#options.lateAuthMs ?? FIRST_MS);
  }

  /**
   * Sets the users and roles that are due to their state at the source; to be called while nothing else is written.
   * Errors: those of GuardedCommits and the client, DATA_DIR.
   */
  async settle(wanted: AuthState): Promise<void> {
    const { client, auth, logger } = this.#parts;
    const { commits } = this.#options;
    const subjects = new Set(this.#due);
    this.#due.clear();
    if (auth === undefined) return;
    // Auth requests have no guard: this empty commit proves first that no other writer has taken over.
    await commits.commit(commits.checkpoint as Checkpoint, new Map());
    const retry = commits.retry.bind(commits);
    await settleSubjects(subjects, { client, auth, wanted, retry });
    const text = 'set users and roles again: a request about them had no answer';
    logger.info({ subjects: [...subjects] }, text);
  }

  #lookAfter(subject: string, waitMs: number): void {
    clearTimeout(this.#timers.get(subject));
    this.#timers.delete(subject);
    if (waitMs > LAST_MS || this.#options.signal.aborted) return;
    const look = (): void => {
      this.#due.add(subject);
      this.#lookAfter(subject, waitMs * 2);
      this.#options.onDue();
    };
    this.#timers.set(subject, setTimeout(look, waitMs).unref());
  }
}
