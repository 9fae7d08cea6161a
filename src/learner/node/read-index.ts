import { randomBytes } from 'node:crypto';
import type { Message } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';

const CONTEXT_BYTES = 8;
/** Retry interval. A leader change drops pending requests. */
const RETRY_MS = 1_000;
/** No request is sent without leader contact. This is how often contact is checked. */
const NO_LEADER_MS = 20;

/** Reads the cluster's commit index from the leader with raft's ReadIndex (ReadOnlySafe). */
export class ReadIndex {
  readonly #learner: Learner;
  readonly #send: (message: Message | undefined) => void;
  readonly #hasLeaderContact: () => boolean;
  /** The callback for each pending request, keyed by its context. */
  readonly #pending = new Map<string, (index: number) => void>();

  /**
   * @param hasLeaderContact whether the leader has sent anything recently. A silent leader may have
   *   become a follower, which would forward the request. A 3.4 follower mistakes the response for
   *   its own, and its raft loop stalls for a second each time (etcdserver raft.go, readStateC).
   */
  constructor(
    learner: Learner,
    send: (message: Message | undefined) => void,
    hasLeaderContact: () => boolean,
  ) {
    this.#learner = learner;
    this.#send = send;
    this.#hasLeaderContact = hasLeaderContact;
  }

  /** Handles a response from the leader. Responses with an unknown context are ignored. */
  handleResponse(context: Uint8Array, index: number): void {
    this.#pending.get(Buffer.from(context).toString('hex'))?.(index);
  }

  /**
   * Returns the commit index as of this call or later, or undefined if there is no response within
   * `timeoutMs`.
   *
   * @param leader a member to ask instead of the current leader
   */
  request(timeoutMs: number, signal: AbortSignal, leader?: bigint): Promise<number | undefined> {
    if (signal.aborted) return Promise.resolve(undefined);
    const contextKeys: string[] = [];
    const deadlineMs = performance.now() + timeoutMs;
    return new Promise(resolve => {
      let timer: NodeJS.Timeout | undefined;
      const finish = (index?: number): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', abort);
        for (const key of contextKeys) this.#pending.delete(key);
        resolve(index);
      };
      const abort = (): void => finish();
      const attempt = (): void => {
        const remainingMs = deadlineMs - performance.now();
        const canSend = remainingMs > 0 && this.#hasLeaderContact();
        const waitMs = Math.min(remainingMs, canSend ? RETRY_MS : NO_LEADER_MS);
        timer = setTimeout(remainingMs > 0 ? attempt : abort, Math.max(0, waitMs)).unref();
        if (!canSend) return;
        const context = randomBytes(CONTEXT_BYTES);
        contextKeys.push(context.toString('hex'));
        this.#pending.set(context.toString('hex'), finish);
        this.#send(this.#learner.proposals.readIndex(context, leader));
      };
      signal.addEventListener('abort', abort);
      attempt();
    });
  }
}
