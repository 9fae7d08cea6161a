import { randomBytes } from 'node:crypto';
import type { Message } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';

const CONTEXT_BYTES = 8;
/** A question is lost with its leader, so it is asked again. */
const ASK_MS = 1_000;
/** While no leader is heard, no question is sent. This is how often that is checked again. */
const NO_LEADER_MS = 20;

/** Asks the leader where the cluster stands (raft ReadOnlySafe). */
export class ReadIndex {
  readonly #learner: Learner;
  readonly #send: (message: Message | undefined) => void;
  readonly #isLeaderHeard: () => boolean;
  /** What to call with the answer to each pending question, by its context. */
  readonly #pending = new Map<string, (index: number) => void>();

  /**
   * @param isLeaderHeard whether the leader was heard lately. A silent one may be a follower by now, which forwards the
   * question. A 3.4 follower takes the answer for its own, and its raft stalls for a second each time (etcdserver
   * raft.go, readStateC).
   */
  constructor(
    learner: Learner,
    send: (message: Message | undefined) => void,
    isLeaderHeard: () => boolean,
  ) {
    this.#learner = learner;
    this.#send = send;
    this.#isLeaderHeard = isLeaderHeard;
  }

  /** An answer of the leader; one that nobody asked for is passed over. */
  answered(context: Uint8Array, index: number): void {
    this.#pending.get(Buffer.from(context).toString('hex'))?.(index);
  }

  /**
   * An index that was committed when, or after, this was called; undefined when none was told in `timeoutMs`.
   *
   * @param leader the member to ask in place of the leader that we follow
   */
  ask(timeoutMs: number, signal: AbortSignal, leader?: bigint): Promise<number | undefined> {
    if (signal.aborted) return Promise.resolve(undefined);
    const asked: string[] = [];
    const deadlineMs = performance.now() + timeoutMs;
    return new Promise(resolve => {
      let timer: NodeJS.Timeout | undefined;
      const end = (index?: number): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', abort);
        for (const key of asked) this.#pending.delete(key);
        resolve(index);
      };
      const abort = (): void => end();
      const attempt = (): void => {
        const leftMs = deadlineMs - performance.now();
        const isHeard = leftMs > 0 && this.#isLeaderHeard();
        const waitMs = Math.min(leftMs, isHeard ? ASK_MS : NO_LEADER_MS);
        timer = setTimeout(leftMs > 0 ? attempt : abort, Math.max(0, waitMs)).unref();
        if (!isHeard) return;
        const context = randomBytes(CONTEXT_BYTES);
        asked.push(context.toString('hex'));
        this.#pending.set(context.toString('hex'), end);
        this.#send(this.#learner.proposals.readIndex(context, leader));
      };
      signal.addEventListener('abort', abort);
      attempt();
    });
  }
}
