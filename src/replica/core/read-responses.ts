import { compareBytes } from '../../base/model/bytes.ts';

/** A member that has waited this long gets every response, or a slow source would starve it. */
const MAX_WAIT_MS = 1_000;

interface OpenRead {
  /** The context of the member's latest request. */
  readonly context: Uint8Array;
  /** When the first of its unanswered requests arrived. */
  readonly sinceMs: number;
}

/**
 * Decides which ReadIndex responses are sent. A member has one read open at a time, and repeats its
 * request every 500 ms and after each empty entry. It consumes only one response. Two surplus ones
 * block its raft loop for a second (etcdserver raft.go, readStateC), so only its latest request is
 * answered.
 */
export class ReadResponses {
  readonly #open = new Map<bigint, OpenRead>();

  requested(member: bigint, context: Uint8Array, nowMs: number): void {
    this.#open.set(member, { context, sinceMs: this.#open.get(member)?.sinceMs ?? nowMs });
  }

  /** Returns true if the response must be sent, and counts it as sent. */
  take(member: bigint, context: Uint8Array, nowMs: number): boolean {
    const open = this.#open.get(member);
    if (open === undefined) return false;
    if (compareBytes(open.context, context) === 0) return this.#open.delete(member);
    return nowMs - open.sinceMs >= MAX_WAIT_MS;
  }
}
