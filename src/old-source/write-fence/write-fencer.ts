import { errorText } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { WriteFenceStatus } from '../../status/old-source-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Probe } from '../probe.ts';
import type { PromotedCluster } from '../promoted-writes.ts';
import type { WriteTimes } from '../write-times.ts';
import { findLocalObjection, findObjection } from './decide.ts';
import type { OutageTracker } from './outage-tracker.ts';
import { ALREADY_TRIED, stopWrites } from './stop-writes.ts';

/** The time between two attempts that have needed requests. */
const RETRY_MS = 5_000;
const UNDECIDED = 'it is still being checked';

/** Stops the writes of an old source that has returned from an outage of all its members. */
export class WriteFencer {
  readonly #context: Context;
  readonly #client: EtcdClient;
  readonly #promoted: PromotedCluster;
  readonly #outages: OutageTracker;
  #objection = UNDECIDED;
  #dueMs = 0;
  #attempt: Promise<void> | undefined;

  /** @param client rejects the responses of any cluster with another ID than the old source's */
  constructor(
    context: Context,
    client: EtcdClient,
    promoted: PromotedCluster,
    outages: OutageTracker,
  ) {
    this.#context = context;
    this.#client = client;
    this.#promoted = promoted;
    this.#outages = outages;
  }

  statusOf({ state, hasWriteFence }: Probe): WriteFenceStatus | undefined {
    if (hasWriteFence) return { state: 'raised' };
    return state === 'writable' ? { state: 'withheld', reason: this.#objection } : undefined;
  }

  /**
   * An attempt runs in the background, so that a promoted cluster that is down delays no save.
   *
   * @param askedMs when the probe began
   * @param writes those at the promoted cluster
   */
  async update({ state, revision }: Probe, askedMs: number, writes: WriteTimes): Promise<void> {
    if (revision === undefined) await this.#outages.noteSilence(askedMs);
    if (state !== 'writable' || performance.now() < this.#dueMs) return;
    this.#attempt ??= this.#tryToStop(writes)
      .catch((error: unknown) => this.#noteFailure(errorText(error)))
      .finally(() => (this.#attempt = undefined));
  }

  /** An attempt that was cut short could not take back a fence that an undo has overtaken. */
  async settled(): Promise<void> {
    await this.#attempt;
  }

  async #tryToStop({ lastMs, undatedMs }: WriteTimes): Promise<void> {
    const { config, logger } = this.#context;
    const { openPromoted, openRevision = 0, isShared } = this.#promoted;
    const outage = await this.#outages.assess(this.#client);
    const local = { outage, isPromotedWritten: !isShared && (lastMs ?? undatedMs) !== undefined };
    const doubt = findLocalObjection(local);
    if (doubt !== undefined) return this.#withhold(doubt, outage.kind === 'unknown' ? RETRY_MS : 0);
    using access = await openPromoted();
    const objection = await stopWrites({
      old: this.#client,
      promoted: access.client,
      checkpointPrefix: config.checkpointPrefix,
      findObjection: pair => findObjection(local, pair),
      onceAfter: openRevision,
    });
    if (objection === undefined) logger.warn("stopped the old primary's writes");
    const isFinal = objection === undefined || objection === ALREADY_TRIED;
    this.#withhold(objection ?? ALREADY_TRIED, isFinal ? Number.POSITIVE_INFINITY : RETRY_MS);
  }

  #noteFailure(reason: string): void {
    if (reason !== this.#objection)
      this.#context.logger.warn({ reason }, "could not stop the old primary's writes");
    this.#withhold(reason, RETRY_MS);
  }

  #withhold(objection: string, retryMs: number): void {
    this.#objection = objection;
    this.#dueMs = performance.now() + retryMs;
  }
}
