import { SyncerError } from '../../../base/errors/errors.ts';
import { listTimelines } from '../../store/layout.ts';
import { isInFuture, readLastMark } from '../../store/time-marks.ts';
import type { SliceHeader } from '../format/header.ts';
import { factsOf, isAnyRefused, type LocalTimeline, markRefused } from './local.ts';
import type { ActiveRole, ShipperOptions } from './options.ts';
import { type Beginning, planTimeline, type Situation } from './plan.ts';

/** A primary that is behind the archive for this long stays refused, even if it passes it or the service restarts. */
const GONE_BACK_MS = 60_000;
/** Times that are less far ahead are waited out: the entries until then count as late. */
const CLOCK_AHEAD_MS = 10 * 60_000;
const CLOCK_CHECK_MS = 60_000;
/** A consent that has not been needed for this long was not given for a later restore. */
const CONSENT_MS = 10 * 60_000;

const GONE_BACK = 'the primary is behind the archive, so it has been restored or emptied';
const ADVICE = 'If that was intended, run `etcd-syncer resync`; otherwise use another --archive';

/** Gathers the evidence for plan.ts, and remembers its refusals. */
export class Admission {
  readonly #options: ShipperOptions;
  #refusal: SyncerError | undefined;
  /** The local timeline that is behind the archive, and since when on the monotonic clock. */
  #behind: { readonly dir: string; readonly sinceMs: number } | undefined;
  /** The archive's timeline whose times are wrong, and the true time when that was found. */
  #wrongClock: { readonly timeline: number; readonly nowMs: number } | undefined;
  #clockCheckAtMs = 0;

  constructor(options: ShipperOptions) {
    this.#options = options;
  }

  get refusal(): SyncerError | undefined {
    return this.#refusal;
  }

  /** Returns where a new timeline begins; undefined if that must wait, or is refused. */
  async plan(
    head: SliceHeader | undefined,
    known: Pick<Situation, 'own' | 'isHeadSound'> & { readonly local: LocalTimeline },
    { predecessors }: ActiveRole,
  ): Promise<Beginning | undefined> {
    const { local } = known;
    const hasConsent = (await this.#options.consent.givenMs()) !== undefined;
    if (hasConsent || this.#behind?.dir !== local.dir) this.#behind = undefined;
    if (head?.cluster === local.clusterId && !hasConsent) {
      // A later local timeline is of the same restored primary, unless a standby has taken over.
      const suspects = predecessors.includes(head.cluster)
        ? [local]
        : await listTimelines(this.#options.root);
      if (await isAnyRefused(suspects, head.id)) return this.#refuse(GONE_BACK);
      if (this.#behind && performance.now() - this.#behind.sinceMs >= GONE_BACK_MS) {
        await markRefused(local, head.id);
        return undefined;
      }
    }
    const times = local.times.at(-1);
    const trueMs = head && (await this.hasWrongTimes(head, local)) && this.#wrongClock?.nowMs;
    const plan = planTimeline({
      ...known,
      head,
      floorMs: trueMs || (head?.time_ms ?? 0),
      isHeadSound: known.isHeadSound && !trueMs,
      source: (await factsOf(local)).source ?? 'raft',
      lastMark: times && (await readLastMark(times.path)),
      predecessors,
      hasConsent,
      nowMs: Date.now(),
    });
    if (plan.kind === 'gone-back') this.refuseGoneBack(local, performance.now());
    // Another writer may be slightly ahead, but no timeline can be behind its own slices.
    if (plan.kind === 'gone-back' && head && local === known.own) await markRefused(local, head.id);
    if (plan.kind === 'other-cluster')
      this.#refuse(
        `the archive belongs to cluster ${head?.cluster.toString(16)}, but the primary is cluster ${local.clusterId.toString(16)}`,
      );
    if (plan.kind !== 'begin') return undefined;
    this.clear();
    return plan;
  }

  /** @param sinceMs by default, the refusal is final at once */
  refuseGoneBack({ dir }: LocalTimeline, sinceMs = Number.NEGATIVE_INFINITY): void {
    this.#behind ??= { dir, sinceMs };
    this.#refuse(GONE_BACK);
  }

  /** Call this when no new timeline is needed. */
  clear(): void {
    this.#refusal = this.#behind = undefined;
  }

  /**
   * True if the head's time is far ahead of both this host's clock and the primary's. Since a timeline's
   * times never decrease, only a new one can have correct times again.
   */
  async hasWrongTimes(head: SliceHeader, local: LocalTimeline): Promise<boolean> {
    const isAhead = (nowMs: number): boolean => head.time_ms > nowMs + CLOCK_AHEAD_MS;
    // The recorder corrects the local history first.
    const isSuspect = isAhead(Date.now()) && !isInFuture(local.endMs);
    if (isSuspect && performance.now() >= this.#clockCheckAtMs) {
      this.#clockCheckAtMs = performance.now() + CLOCK_CHECK_MS;
      const sourceMs = await this.#options.history.sourceTimeMs();
      if (sourceMs !== undefined && isAhead(sourceMs))
        this.#wrongClock = { timeline: head.timeline, nowMs: Math.floor(sourceMs) };
    }
    return this.#wrongClock?.timeline === head.timeline;
  }

  /** @param completeMs the last time at which the archive had all of the primary's writes */
  async expireConsent(completeMs: number): Promise<void> {
    const { consent } = this.#options;
    if (completeMs > ((await consent.givenMs()) ?? completeMs) + CONSENT_MS) await consent.revoke();
  }

  #refuse(reason: string): undefined {
    const error = new SyncerError('ARCHIVE_REFUSED', `${reason}. ${ADVICE}`);
    if (error.message !== this.#refusal?.message) this.#options.errors.report(error);
    this.#refusal = error;
  }
}
