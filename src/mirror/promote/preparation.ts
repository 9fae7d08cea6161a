import { utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import type { PromotionRecord, RecordedOutage } from '../../checkpoint/types.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { EXPLICIT_BUMP_LIMIT_SECONDS } from '../../config/options/promotion.ts';
import type { PromotionRun } from '../../server/operations/promotion-run.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { RetireResult } from '../source-api/stream.ts';
import { isNearQuota } from './kept-history.ts';
import type { PromotionLeases } from './promotion-leases.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import { PromotionRevisions, sourceKeysOf } from './promotion-revisions.ts';
import { raiseIndex } from './raise-index.ts';
import type { PromotionReadiness } from './readiness.ts';
import {
  chooseWork,
  extendTarget,
  reportedLead,
  revisionTarget,
  shouldRaiseRevision,
} from './revisions.ts';

/** The duration of fewer writes shows the latency of the destination, not its speed. */
const MIN_TIMED_WRITES = 1_000;

interface PreparationOptions {
  readonly request: PromotionRequest;
  readonly clusterId: bigint;
  readonly readiness: PromotionReadiness;
  readonly steps: Pick<PromotionRun, 'enter' | 'onProgress'>;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>, signal: AbortSignal) => Promise<T>;
}

/** A promotion's work on revisions, tokens and leases, which must finish before clients arrive. */
export class Preparation {
  readonly #context: Context;
  readonly #options: PreparationOptions;
  readonly #readiness: PromotionReadiness;
  readonly #steps: PreparationOptions['steps'];
  /** For a resumed failover, the request with the recorded --bump-limit. */
  #resumed: PromotionRequest | undefined;

  constructor(context: Context, options: PreparationOptions) {
    this.#context = context;
    this.#options = options;
    this.#readiness = options.readiness;
    this.#steps = options.steps;
  }

  /** Measures how long the work would take. Changes nothing. */
  async estimate(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    const { request } = this.#options;
    this.#steps.enter('measuring');
    const revisions = this.#revisions(replication, signal);
    const { leasesRaised } = this.#readiness.facts;
    // Skip the estimate if the revision will not be raised anyway, because clients are waiting.
    const mayRaise = request.bumpLimit > 0 && hasRevisions(this.#context.config.source);
    // `bumpMargin` is the value of --bump-revision, and undefined without that flag.
    if (request.bumpMargin !== undefined || mayRaise) await this.#chooseWork(revisions, request);
    await this.#estimateTotal(revisions, request);
    if (!request.dryRun || leasesRaised === 0) return;
    this.#readiness.record({ rates: await revisions.measure(leasesRaised) });
  }

  /** Makes `run` allow for the revisions that a cut-off source has issued since an earlier process failed. */
  resume(outage: RecordedOutage | undefined): void {
    if (outage === undefined) return;
    const { caughtUpMs, sourceRate, bumpLimit } = outage;
    this.#readiness.record({ sourceRate, msSinceCaughtUp: Math.max(0, Date.now() - caughtUpMs) });
    this.#resumed = { ...this.#options.request, bumpLimit, bumpMargin: undefined };
  }

  /** @param promotionRecord takes precedence over the request */
  async run(
    permit: Permit<'promotion'>,
    replication: PromotionPipeline,
    promotionRecord: PromotionRecord | undefined,
    leases: PromotionLeases,
    retired: () => Promise<RetireResult>,
    signal: AbortSignal,
  ): Promise<void> {
    const startedMs = performance.now();
    const bumpTo = promotionRecord?.bumpTo;
    await leases.renewUnseen();
    if (bumpTo !== undefined) {
      this.#steps.enter('raising the revision');
      const revisions = this.#revisions(replication, signal);
      const target = await this.#outrunSource(permit, revisions, bumpTo, startedMs);
      const { missed = 0 } = await retired();
      // The source accepted `missed` writes after replication ended, and clients hold those
      // revisions too.
      const isRaised = await revisions.canWriteWithin(missed, EXPLICIT_BUMP_LIMIT_SECONDS);
      this.#readiness.record({ isRaised });
      const text = 'the primary has accepted writes that the standby did not receive';
      if (missed > 0) this.#context.logger.warn({ missed, isRaised }, text);
      if (missed > 0 && isRaised) await revisions.raise(permit, target + missed);
      this.#steps.enter('writing keys once more');
      await revisions.rewriteKeys(permit, target + missed);
    }
    await this.raiseIndex(replication, signal);
    // The leases' owners stay at the source, so the raised TTLs must still cover an outage.
    if (this.#options.request.rehearsal) return;
    // Wait for the learner's removal before shortening any TTL. With a slow source it can
    // take long, and short leases would expire in the meantime.
    await retired();
    this.#steps.enter('giving leases their own lifetimes');
    const leaseLimit = promotionRecord?.leaseLimit ?? this.#options.request.leaseLimit;
    await leases.restoreTtls(leaseLimit, this.#steps.onProgress);
    this.#steps.enter('ending our keepalives');
    await leases.stopKeepalives(leaseLimit > 0);
    this.#readiness.record({ preparationMs: performance.now() - startedMs });
  }

  async raiseIndex(
    { destination }: PromotionPipeline,
    signal: AbortSignal,
    request = this.#options.request,
  ): Promise<void> {
    const tokens = await raiseIndex(this.#context, {
      client: destination.client,
      sourceId: this.#options.clusterId,
      isRaft: this.#context.config.source === 'raft',
      facts: this.#readiness.facts,
      request,
      onProgress: (done, total) => {
        this.#steps.enter('raising the raft index');
        this.#steps.onProgress(done, total);
      },
      signal,
    });
    this.#readiness.record({ tokens });
  }

  async #chooseWork(revisions: PromotionRevisions, request: PromotionRequest): Promise<void> {
    const chosen = await chooseWork(this.#readiness.facts, request, target =>
      revisions.estimateFor(request, target, this.#context.logger),
    );
    this.#readiness.record(chosen);
  }

  /** `run` passes the missed writes after the chosen work, so they do not affect that choice. */
  async #estimateTotal(revisions: PromotionRevisions, request: PromotionRequest): Promise<void> {
    const { facts } = this.#readiness;
    const lead = reportedLead(facts);
    if (lead === 0 || !shouldRaiseRevision(facts, request)) return;
    const target = revisionTarget(facts, request) + lead;
    const totalWork = await revisions.estimateFor(request, target, this.#context.logger);
    this.#readiness.record({ totalWork });
  }

  /** Returns the recorded target, or the higher one that a resumed failover needs and can reach. */
  async #firstTarget(revisions: PromotionRevisions, bumpTo: number): Promise<number> {
    const request = this.#resumed;
    if (request === undefined) return bumpTo;
    await this.#chooseWork(revisions, request);
    const { facts } = this.#readiness;
    return shouldRaiseRevision(facts, request)
      ? Math.max(bumpTo, revisionTarget(facts, request))
      : bumpTo;
  }

  /** Raises the revision above `bumpTo`, and further as `extendTarget` asks. Returns the last target. */
  async #outrunSource(
    permit: Permit<'promotion'>,
    revisions: PromotionRevisions,
    bumpTo: number,
    startedMs: number,
  ): Promise<number> {
    let target = await this.#firstTarget(revisions, bumpTo);
    const request = this.#resumed ?? this.#options.request;
    const { facts } = this.#readiness;
    const raisingMs = performance.now();
    for (;;) {
      await revisions.raise(permit, target);
      const nowMs = performance.now();
      const written = target - facts.destinationRevision;
      const measured = written < MIN_TIMED_WRITES ? facts.work?.rates?.revisions : undefined;
      const speed = measured ?? (1_000 * written) / (nowMs - raisingMs);
      const seconds = (nowMs - startedMs) / 1_000;
      const extended = extendTarget(facts, request, { target, seconds, speed });
      if (extended === undefined) return target;
      const text = 'skipping the revisions that the primary may issue during the promotion';
      this.#context.logger.info({ count: extended - target }, text);
      target = extended;
    }
  }

  #revisions(replication: PromotionPipeline, signal: AbortSignal): PromotionRevisions {
    const { config } = this.#context;
    const { client, filter } = replication.destination;
    return new PromotionRevisions({
      client,
      filter,
      sourceKeys: sourceKeysOf(replication),
      config,
      checkpointKey: checkpointKey(
        utf8ToByteString(config.checkpointPrefix),
        this.#options.clusterId,
      ),
      mayCompact: this.#readiness.facts.mayCompact !== false,
      isNearQuota: this.#readiness.keepsHistory
        ? () => isNearQuota(this.#context, client)
        : undefined,
      onProgress: this.#steps.onProgress,
      retry: (what, attempt) => this.#options.retry(what, attempt, signal),
      signal,
    });
  }
}
