import { pause } from '../../base/util/pause.ts';
import { sourceWaitMs } from '../../promotion/source-wait.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';

/** The probe starts this long before the deadline, so a source that responds is rarely probed. */
const PROBE_LEAD_MS = 2_000;

export interface SourceProbe {
  /** Since when this process has been listening for the source, by performance.now(). */
  readonly listeningSinceMs: number;
  /** The interval between an idle source's messages, if its configuration sets that. */
  readonly heartbeatMs?: number | undefined;
  /** Asks the source on new connections. Resolves to true if it responds, and never rejects. */
  readonly isAnswering: (signal: AbortSignal) => Promise<boolean>;
}

type Contact = Pick<PromotionPipeline, 'silentMs'>;

/**
 * Ends a promotion's requests early if the source is down, counting the silence that this process
 * has already observed. Replication's own connections may be stale or backing off, so the source is
 * also probed on new ones. After any sign of life, requests get their full timeouts.
 */
export class SourceDeadline {
  readonly #contact: Contact;
  readonly #startedMs = performance.now();
  readonly #passed: Promise<unknown>;
  #hasAnsweredProbe = false;

  constructor(contact: Contact, probe: SourceProbe, signal: AbortSignal) {
    this.#contact = contact;
    const { silentMs = Number.POSITIVE_INFINITY } = contact;
    const observedMs = Math.min(silentMs, this.#startedMs - probe.listeningSinceMs);
    // An idle source is silent between two heartbeats, but answers a first connection at once.
    const heartbeatMs = contact.silentMs === undefined ? 0 : (probe.heartbeatMs ?? 0);
    const overdueMs = observedMs - heartbeatMs;
    const waitMs = Math.max(0, -overdueMs) + sourceWaitMs(overdueMs);
    // The wait only rejects on abort, which the requests report themselves.
    this.#passed = this.#wait(waitMs, probe, signal).catch(() => undefined);
  }

  /** Waits for `response`. Aborts `request` once the deadline has passed without a sign of life. */
  async limit<T>(response: Promise<T>, request: AbortController): Promise<T> {
    await Promise.race([response, this.#passed]);
    if (!this.#isSourceAlive) request.abort();
    return await response;
  }

  get #isSourceAlive(): boolean {
    const { silentMs = Number.POSITIVE_INFINITY } = this.#contact;
    return this.#hasAnsweredProbe || silentMs < performance.now() - this.#startedMs;
  }

  async #wait(waitMs: number, probe: SourceProbe, signal: AbortSignal): Promise<void> {
    await pause(waitMs - PROBE_LEAD_MS, signal);
    if (this.#isSourceAlive) return;
    void probe.isAnswering(signal).then(isAnswering => {
      this.#hasAnsweredProbe = isAnswering;
    });
    await pause(Math.min(waitMs, PROBE_LEAD_MS), signal);
  }
}
