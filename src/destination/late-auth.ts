import { settleSubjects } from '../auth/settle-held.ts';
import type { AuthState } from '../model/changes.ts';
import type { WritingParts } from './guarded-commits.ts';
import type { Checkpoint } from './types.ts';

/** From a request that was given up to the first look at what it was about. */
const FIRST_MS = 30_000;
/** The longest time to the next look. */
const LAST_MS = 24 * 3_600_000;

export interface LateAuthOptions extends WritingParts {
  /** Aborted when nothing is written any more. */
  readonly signal: AbortSignal;
  /** FIRST_MS unless given. */
  readonly lateAuthMs?: number | undefined;
  readonly onDue: () => void;
}

/**
 * Sets users and roles again when a request about them had no answer. A member that was paused or cut off may do it
 * when it is back, on top of what was changed since, and such a request cannot be made on a condition. Each look
 * comes after twice the time, so that what came late is hardly there for longer than it took to come.
 */
export class LateAuth {
  readonly #options: LateAuthOptions;
  readonly #timers = new Map<string, NodeJS.Timeout>();
  readonly #due = new Set<string>();

  constructor(options: LateAuthOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => {
      for (const timer of this.#timers.values()) clearTimeout(timer);
    });
  }

  get isDue(): boolean {
    return this.#due.size > 0;
  }

  /** What is still to be looked at, now or later. */
  get subjects(): readonly string[] {
    return [...new Set([...this.#due, ...this.#timers.keys()])];
  }

  /** @param subject as `auth settle` takes it */
  note(subject: string): void {
    this.#lookAfter(subject, this.#options.lateAuthMs ?? FIRST_MS);
  }

  /**
   * Makes those that are due what they are at the source; to be called while nothing else is written. Errors: those of
   * GuardedCommits and the client, DATA_DIR.
   */
  async settle(wanted: AuthState): Promise<void> {
    const { client, auth, commits, logger } = this.#options;
    const subjects = new Set(this.#due);
    this.#due.clear();
    if (auth === undefined) return;
    // Users and roles have no guard: this one says first that nobody else has come to write.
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
