import { SyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { ClusterWriter } from '../../../etcd/client/cluster-writer.ts';
import { isEtcdError } from '../../../etcd/client/grpc-errors.ts';
import type { HeldAuth, HeldAuthRecord, HeldAuthStore } from './held-auth.ts';

export interface AuthRequestsOptions {
  readonly logger: Logger;
  readonly held: HeldAuthStore;
  /**
   * Called with the subject of a request that got no response. The request may still be applied,
   * after later ones.
   */
  readonly onUnanswered: (subject: string) => void;
}

/** The result of an auth request. `done-before` means that the change was already in place. */
type AuthOutcome = 'done' | 'done-before' | 'refused';

/**
 * Sends requests to the destination's Auth service. A refused change does not stop replication. It
 * is held until a later request succeeds or the operator runs `auth settle`.
 */
export class AuthRequests {
  readonly #writer: () => ClusterWriter;
  readonly #logger: Logger;
  readonly #held: HeldAuthStore;
  readonly #onUnanswered: (subject: string) => void;
  /**
   * Counts the calls of `hold` with AUTH_HELD, including those for items that were already held.
   */
  #refusals = 0;

  constructor(writer: () => ClusterWriter, { logger, held, onUnanswered }: AuthRequestsOptions) {
    this.#writer = writer;
    this.#logger = logger;
    this.#held = held;
    this.#onUnanswered = onUnanswered;
  }

  /** The changes that could not be replicated and have not been resolved. */
  get held(): readonly HeldAuthRecord[] {
    return this.#held.items;
  }

  /**
   * Sends one request. If the destination refuses it, the change is held. Other failures are
   * thrown.
   *
   * @param alreadyDone the etcd error which means that the change is already in place
   */
  async send<T>(
    method: string,
    codec: { encode(message: T): { finish(): Uint8Array } },
    request: T,
    subject: string,
    alreadyDone?: string,
  ): Promise<AuthOutcome> {
    try {
      await this.#writer().auth(method, codec.encode(request).finish());
      return 'done';
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      if (error.code === 'DEST_UNREACHABLE') this.#onUnanswered(subject);
      if (alreadyDone !== undefined && isEtcdError(error, alreadyDone)) return 'done-before';
      if (error.code !== 'DEST_REFUSED') throw error;
      // etcd's error text may name users but never passwords. The request itself is not recorded.
      const what = `${method} of ${subject}: ${String(error.details.etcd ?? '')}`;
      this.hold('AUTH_HELD', what, subject);
      return 'refused';
    }
  }

  /** Holds a change that could not be replicated until it is resolved, and logs it once. */
  hold(code: HeldAuth['code'], what: string, subject: string): void {
    if (code === 'AUTH_HELD') this.#refusals += 1;
    if (!this.#held.hold({ code, what, subject })) return;
    const text = 'a change to users or roles was not replicated: see `etcd-syncer auth held`';
    this.#logger.error({ code, what }, text);
  }

  /** Drops a subject's held items: all of them, or only those with this code and text. */
  resolve(subject: string, code?: HeldAuth['code'], what?: string): void {
    this.#held.resolve(subject, code, what);
  }

  isHeld(subject: string): boolean {
    return this.#held.items.some(item => item.subject === subject);
  }

  /**
   * Runs `work`, and returns true if any of its changes was held. A password whose hash could not
   * be copied (AUTH_PASSWORD_UNKNOWN) does not count.
   */
  async wasRefusedDuring(work: () => Promise<void>): Promise<boolean> {
    const before = this.#refusals;
    await work();
    return this.#refusals > before;
  }
}
