import { compareBytes } from '../../base/model/bytes.ts';
import type { Entry } from '../../etcd/wire/types.ts';

/** Longer than the source needs to replace a dead leader. */
export const REPORT_AFTER_MS = 3_000;
/** A failure is forgotten after this long without another request. */
export const FORGET_AFTER_MS = 60_000;

/**
 * Tells whether forwarded writes reach the source. Raft does not acknowledge a proposal, so one
 * write at a time is followed until the leader sends it back in an append.
 */
export class WriteSampler {
  #sample: { readonly data: Uint8Array; readonly sinceMs: number } | undefined;
  #failedMs = Number.NEGATIVE_INFINITY;

  /** Call for each write, whether or not there is room to send it. */
  attempted(data: Uint8Array, nowMs: number): void {
    this.#expire(nowMs);
    this.#sample ??= { data, sinceMs: nowMs };
  }

  appended(entries: readonly Entry[], nowMs: number): void {
    this.#expire(nowMs);
    const data = this.#sample?.data;
    if (data && entries.some(entry => compareBytes(entry.data, data) === 0)) this.reset();
  }

  reset(): void {
    this.#sample = undefined;
    this.#failedMs = Number.NEGATIVE_INFINITY;
  }

  /** True from a write that was lost or late until one that arrives in time. */
  isFailing(nowMs: number): boolean {
    this.#expire(nowMs);
    return nowMs - this.#failedMs < FORGET_AFTER_MS;
  }

  #expire(nowMs: number): void {
    const dueMs = (this.#sample?.sinceMs ?? Number.POSITIVE_INFINITY) + REPORT_AFTER_MS;
    if (nowMs < dueMs) return;
    this.#failedMs = dueMs;
    this.#sample = undefined;
  }
}
