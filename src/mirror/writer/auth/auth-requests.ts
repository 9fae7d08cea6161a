import { SyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../../etcd/client/grpc-errors.ts';
import type { HeldAuth, HeldAuthStore, HeldSince } from './held-auth.ts';

export interface AuthRequestsOptions {
  readonly client: Pick<EtcdClient, 'auth'>;
  readonly logger: Logger;
  readonly held: HeldAuthStore;
  /** Told the subject of a request that had no answer: the request may still be applied, on top of later ones. */
  readonly onUnanswered: (subject: string) => void;
}

/** The result of an auth request; a refused one is held. */
type AuthOutcome = 'done' | 'done-before' | 'refused';

/** Sends requests of the Auth service, and keeps account of what was not carried over. */
export class AuthRequests {
  readonly #client: Pick<EtcdClient, 'auth'>;
  readonly #logger: Logger;
  readonly #held: HeldAuthStore;
  readonly #onUnanswered: (subject: string) => void;
  /** Counts the calls of `hold` with AUTH_HELD, whether or not the item was held before. */
  #refusals = 0;

  constructor({ client, logger, held, onUnanswered }: AuthRequestsOptions) {
    this.#client = client;
    this.#logger = logger;
    this.#held = held;
    this.#onUnanswered = onUnanswered;
  }

  /** The changes that were not carried over and are not settled. Errors: DATA_DIR. */
  get held(): readonly HeldSince[] {
    return this.#held.items;
  }

  /**
   * @param doneBefore the server's refusal that means that there is nothing left to do
   *
   * Errors: those of the client that are no refusal, DATA_DIR.
   */
  async send<T>(
    method: string,
    codec: { encode(message: T): { finish(): Uint8Array } },
    request: T,
    subject: string,
    doneBefore?: string,
  ): Promise<AuthOutcome> {
    try {
      await this.#client.auth(method, codec.encode(request).finish());
      return 'done';
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      if (error.code === 'DEST_UNREACHABLE') this.#onUnanswered(subject);
      if (doneBefore !== undefined && isEtcdError(error, doneBefore)) return 'done-before';
      if (error.code !== 'DEST_REFUSED') throw error;
      // The server's text can name users, never passwords; the request itself is not repeated.
      const what = `${method} of ${subject}: ${String(error.details.etcd ?? '')}`;
      this.hold('AUTH_HELD', what, subject);
      return 'refused';
    }
  }

  /**
   * Holds a change that was not carried over until it is settled, and logs it once. Errors: DATA_DIR.
   *
   * @param level `warn` when the configuration asks for the change to be skipped
   */
  hold(
    code: HeldAuth['code'],
    what: string,
    subject: string,
    level: 'warn' | 'error' = 'error',
  ): void {
    if (code === 'AUTH_HELD') this.#refusals += 1;
    if (!this.#held.hold({ code, what, subject })) return;
    const text = 'a change of users or roles was not replicated: see `etcd-syncer auth held`';
    this.#logger[level]({ code, what }, text);
  }

  /** Drops the held items of a subject: all, or only those with this code and this text. Errors: DATA_DIR. */
  settle(subject: string, code?: HeldAuth['code'], what?: string): void {
    this.#held.settle(subject, code, what);
  }

  /** Returns true when an item of the subject is held. Errors: DATA_DIR. */
  isHeld(subject: string): boolean {
    return this.#held.items.some(item => item.subject === subject);
  }

  /** Runs `work`; true when any of it was not carried over. Unknown passwords do not count. Errors: those of `work`. */
  async wasRefusedDuring(work: () => Promise<void>): Promise<boolean> {
    const before = this.#refusals;
    await work();
    return this.#refusals > before;
  }
}
