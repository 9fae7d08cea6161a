import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { RecordedError } from '../../base/errors/error-log.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { isAnyTaskAdvancing } from '../../base/tasks.ts';
import { FINISH_REQUEST, type PromotionQueue } from '../../server/operations/promotion-queue.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { FailoverStatus } from '../../status/failover-status.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { PromotionStage } from '../core/role.ts';
import type { Promotable } from '../promote/promotable.ts';
import { ReplicaPromotion, type ReplicaPromotionOptions } from '../promote/promotion.ts';
import { WaitingPromotion } from './waiting-promotion.ts';

/**
 * How long a promotion waits for a session, counted from the end of an undo or of other long work,
 * such as reading the log. After a restart, an unreachable source delays the session by some seconds.
 */
const SESSION_WAIT_MS = 60_000;
/** After this long, the operator is told what the promotion is waiting for. */
const EXPLAIN_AFTER_MS = 5_000;
const REVIEW_MS = 1_000;
const DISK_ERRORS: ReadonlySet<string> = new Set<ErrorCode>([
  'DATA_DIR',
  'LOG_WRITE',
  'LOG_DAMAGED',
]);
/** The process ends, or the promotion starts again, only after `promote` could read the error. */
const DISK_ERROR_LINGER_MS = 2_000;

type PromoterContext = Pick<ModeContext, 'promotions' | 'logger' | 'signal'> &
  Partial<Pick<ModeContext, 'observedLoss'>> & {
    readonly errors: Pick<ModeContext['errors'], 'recent'>;
  };

export interface PromoterHost
  extends Pick<ReplicaPromotionOptions, 'beginGrace' | 'refuseIfErased'> {
  /** True if no session can be opened while the source is down. */
  readonly needsSource?: () => boolean;
  /** See `PromotedHint`. */
  readonly refusal?: () => string | undefined;
  /** True while an undo is unfinished. A failover waits for it, however long that takes. */
  readonly isUndoing?: () => boolean;
  /** See `answerWithoutSession`; undefined while a session is connecting, or an undo comes first. */
  readonly failoverStatus?: (sinceMs: number) => FailoverStatus | undefined;
  /** See `ReplicaPromotionOptions`. */
  readonly onRehearsal?: (seconds: number | undefined) => Promise<void>;
  readonly requireRoom?: () => Promise<void>;
  /** Called if a promotion that has ended replication fails on a file. Only a new session resumes it. */
  readonly onDiskError?: () => void;
}

/**
 * Starts promotions in replica mode. A promotion needs a session (`ReplicaSession`, the running
 * connection to the standby), so a request that arrives before one is open waits for it.
 */
export class Promoter {
  readonly #context: PromoterContext;
  readonly #host: PromoterHost;

  constructor(context: PromoterContext, host: PromoterHost = {}) {
    this.#host = host;
    this.#context = context;
  }

  /** Refuses the request that is waiting for a session, if there is one. */
  refuseWaiting(error: () => SyncerError): void {
    const { current } = this.#context.promotions;
    if (current instanceof WaitingPromotion && !current.isFinished) current.refuse(error());
  }

  /** Reports a promotion as refused after all, because its record has been dropped. */
  onAbandoned(request: PromotionRequest, error: SyncerError): void {
    const refused = new WaitingPromotion(request);
    refused.refuse(error);
    this.#context.promotions.add(refused);
  }

  /**
   * See Mode.startPromotion.
   *
   * @param standby undefined until the learner has joined the source, or the source was found to be unreachable
   */
  start(request: PromotionRequest, standby: Promotable | undefined): void {
    if (standby === undefined) {
      this.enqueue(request);
      return;
    }
    this.#makeWayFor(request);
    this.#run(request, standby);
  }

  /**
   * Call this when a session opens. Resumes a promotion that an earlier process took past the point
   * of no return, or starts the queued one.
   */
  onSession(standby: Promotable): void {
    const { current } = this.#context.promotions;
    if (current?.isFinished === false && !(current instanceof WaitingPromotion)) return;
    if (this.#host.isUndoing?.()) return;
    const { endReason, hasEndedReplication } = standby.facts();
    if (endReason?.kind === 'rehearsal') this.#run({ ...FINISH_REQUEST, rehearsal: true }, standby);
    else if (hasEndedReplication) this.#run(FINISH_REQUEST, standby);
    else if (current instanceof WaitingPromotion && !current.isFinished)
      this.#run(current.request, standby, current.startedMs);
  }

  #run(request: PromotionRequest, standby: Promotable, startedMs?: number): void {
    const { promotions, observedLoss, logger, signal } = this.#context;
    const previous = promotions.idle();
    const promotion = new ReplicaPromotion({
      ...this.#host,
      request,
      standby,
      startedMs,
      observedLoss,
      logger,
    });
    promotions.add(promotion, async () => {
      await previous;
      await promotion.run(signal);
      if (!DISK_ERRORS.has(promotion.status.error?.code ?? '')) return;
      await sleep(DISK_ERROR_LINGER_MS);
      if (promotion.isRecorded) this.#host.onDiskError?.();
    });
  }

  /**
   * Makes the request the current promotion without marking it as running. The controller waits for
   * running promotions before it opens a session, so the two would wait for each other.
   */
  enqueue(request: PromotionRequest): WaitingPromotion {
    this.#makeWayFor(request);
    const waiting = new WaitingPromotion(request);
    this.#context.promotions.add(waiting);
    const sinceMs = Date.now();
    this.#review(waiting, sinceMs, 0);
    setTimeout(() => this.#explain(waiting, sinceMs), EXPLAIN_AFTER_MS).unref();
    return waiting;
  }

  #makeWayFor(request: PromotionRequest): void {
    rejectMirrorOptions(request);
    // Only a dry run can still be in progress. It changes nothing, so it can be cancelled.
    this.#context.promotions.current?.cancel();
  }

  /** Only an erased standby is refused at once. The other blockers may pass while the promotion waits. */
  #review(waiting: WaitingPromotion, sinceMs: number, idleMs: number): void {
    if (waiting.isFinished || this.#context.promotions.current !== waiting) return;
    const failover = this.#host.failoverStatus?.(sinceMs);
    if (failover?.answer === 'no' && failover.code === 'STANDBY_INDEPENDENT')
      waiting.refuse(new SyncerError('PROMOTE_INCONSISTENT', failover.reason));
    const isBusy = this.#host.isUndoing?.() || isAnyTaskAdvancing();
    if (!isBusy && idleMs >= SESSION_WAIT_MS)
      waiting.refuse(notConnected(this.#causeOfWait(sinceMs)));
    const nextIdleMs = isBusy ? 0 : idleMs + REVIEW_MS;
    setTimeout(() => this.#review(waiting, sinceMs, nextIdleMs), REVIEW_MS).unref();
  }

  #causeOfWait(sinceMs: number): string {
    const failover = this.#host.failoverStatus?.(sinceMs);
    if (failover?.answer === 'no') return ` (${failover.code}: ${failover.reason})`;
    return causeOf(this.#context.errors.recent.at(-1));
  }

  #explain(waiting: WaitingPromotion, sinceMs: number): void {
    const last = this.#context.errors.recent.at(-1);
    waiting.reason ??= `waiting up to ${SESSION_WAIT_MS / 1_000} s for a session with the standby${this.#causeOfWait(sinceMs)}`;
    const refusal = this.#host.refusal?.();
    if (refusal !== undefined) {
      waiting.refuse(new SyncerError('PROMOTE_INCONSISTENT', refusal));
      return;
    }
    if (last === undefined || !this.#host.needsSource?.()) return;
    const text = `this data directory has never replicated to the standby, and cannot begin to${causeOf(last)}. If another one has, stop this etcd-syncer and run \`etcd-syncer promote --accept-loss --standby-only\`. Otherwise the standby has no data to promote`;
    waiting.refuse(new SyncerError('PROMOTE_INCONSISTENT', text));
  }
}

export function promotionStage({ current }: PromotionQueue): PromotionStage {
  if (current === undefined) return 'none';
  if (current.isRecorded) return current.isFinished ? 'done' : 'recorded';
  if (current.isFinished) return 'dismissed';
  if (current instanceof WaitingPromotion) return 'waiting';
  return current.request.dryRun ? 'dry-run' : 'running';
}

export function isFailoverRequested({ current }: PromotionQueue): boolean {
  return current?.isFinished === false && current.request.acceptLoss && !current.request.dryRun;
}

export function abandoned(): SyncerError {
  const text =
    'an interrupted promotion was abandoned, because another instance has led the standby since: the standby is not promoted, so run `etcd-syncer promote` again if it should be';
  return new SyncerError('PROMOTE_CALLED_OFF', text);
}

function causeOf(last: RecordedError | undefined): string {
  return last === undefined ? '' : ` (last error: ${last.code}: ${last.message})`;
}

function notConnected(cause: string): SyncerError {
  const text = `could not open a session with the standby within ${SESSION_WAIT_MS / 1_000} s${cause}. If the standby is down, start it and try again. If the primary is dead and this data directory has never replicated, see "If etcd-syncer is lost too" in docs/4-recover/failover.md`;
  return new SyncerError('PROMOTE_INCONSISTENT', text);
}

function rejectMirrorOptions({ check, bumpMargin }: PromotionRequest): void {
  const reasons = [
    check && '--check is not supported with --mode=replica: run `etcd-syncer check` first instead',
    bumpMargin !== undefined &&
      "--bump-revision is not supported with --mode=replica, except with --standby-only: omit it, because the service computes a failover's skip from the primary's write rate, and --dry-run shows the result",
  ].filter(reason => reason !== false);
  if (reasons.length > 0) throw new SyncerError('CONFIG_INVALID', reasons.join('; '));
}
