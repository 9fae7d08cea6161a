import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { ModeContext } from '../../server/mode.ts';
import { activeAmong, type InstanceInfo } from '../cluster/instance-info.ts';
import type { ReplicaSession } from '../session/session.ts';
import type { TakeoverLink } from './takeover-link.ts';

const CHECK_MS = 10;
/** How long the session's own election may take, once it has superseded the takeover's. */
const ELECTION_MS = 3_000;
/** How long the members may be kept from other instances while this one has no session. */
const SESSION_TIMEOUT_MS = 20_000;
/** A successor removes this instance's learner. The other errors end this takeover only. */
const DEPOSING_ERRORS: ReadonlySet<ErrorCode> = new Set([
  'SEAT_REMOVED',
  'STANDBY_LED',
  'STANDBY_UNREACHABLE',
]);

interface ActivePeriodOptions {
  /** undefined when a promotion is resumed or a switchover claims the standby. */
  readonly takeover: TakeoverLink | undefined;
  readonly isOffline: boolean;
  /** True while a promotion or switchover needs the session, even if another instance is active. */
  readonly mustStay: () => boolean;
  readonly session: () => ReplicaSession | undefined;
  readonly others: () => readonly InstanceInfo[];
}

/** One period as the active instance. Decides when that role is lost. */
export class ActivePeriod {
  /** Aborted when the instance is deposed, or the process is stopping. */
  readonly signal: AbortSignal;
  readonly #context: ModeContext;
  readonly #options: ActivePeriodOptions;
  readonly #deposed = new AbortController();
  readonly #startedMs = performance.now();
  #heldMs = this.#startedMs;
  #hasLed = false;
  #hasCaughtUp = false;
  #isPromotionRejected = false;

  constructor(context: ModeContext, options: ActivePeriodOptions) {
    this.#context = context;
    this.#options = options;
    this.signal = AbortSignal.any([context.signal, this.#deposed.signal]);
  }

  /** True if the standby has caught up with the source during this period. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp;
  }

  /** True if `confirmYield` has ended this period. */
  get isPromotionRejected(): boolean {
    return this.#isPromotionRejected;
  }

  get info(): NonNullable<InstanceInfo['active']> {
    const session = this.#options.session();
    const term = Math.max(this.#options.takeover?.term ?? 0, this.#leaderTerm);
    if (session === undefined) return { term, isImpaired: false };
    const { members } = session.node.leader;
    const connected = members.filter(({ state }) => state !== 'away');
    const isCutOff = this.#hasLed && connected.length <= members.length / 2;
    return { term, isImpaired: session.isSourceLost || isCutOff };
  }

  /** Runs `work` until it ends or the role is lost. Rejects with any other failure. */
  async run(work: () => Promise<void>): Promise<void> {
    const timer = setInterval(() => this.#check(performance.now()), CHECK_MS);
    try {
      await work();
    } catch (thrown) {
      if (thrown === this.signal.reason) return;
      const error = toSyncerError(thrown);
      // Only a restart resumes a promotion that this process has recorded.
      const isPromoting = this.#context.promotions.current?.isRecorded === true;
      if (isPromoting || !DEPOSING_ERRORS.has(error.code)) throw error;
      this.#depose(error.message);
    } finally {
      clearInterval(timer);
    }
  }

  /**
   * Decides whether the members may elect their own leader, after they have rejected a session that
   * has ended replication but not committed the mark. Another instance may have continued to
   * replicate since, and the standby would become writable next to a live source. Ends this period
   * if the result is false.
   *
   * @param isListed true if the member list showed a promotion when the session started
   */
  confirmYield(isListed: boolean): boolean {
    // A failover that was just requested at an instance whose log or record is outdated.
    const isJustElected =
      this.#options.takeover !== undefined &&
      !this.#hasLed &&
      performance.now() - this.#heldMs <= ELECTION_MS;
    if (isListed || isJustElected) return true;
    this.#isPromotionRejected = true;
    this.#depose('another instance has led the standby since the promotion began');
    return false;
  }

  get #leaderTerm(): number {
    const leader = this.#options.session()?.node.leader;
    return leader?.isLeading || leader?.isRenewing ? leader.term : 0;
  }

  #check(nowMs: number): void {
    const { takeover, session } = this.#options;
    if (takeover?.isHeld) this.#heldMs = nowMs;
    if (!this.#hasLed && this.#leaderTerm > 0) {
      this.#hasLed = true;
      takeover?.release();
    }
    this.#hasCaughtUp ||= this.#hasLed && session()?.isCaughtUp === true;
    const reason = this.#findReasonToYield(nowMs);
    if (reason !== undefined) this.#depose(reason);
  }

  #findReasonToYield(nowMs: number): string | undefined {
    const { mustStay, isOffline, others } = this.#options;
    const { current } = this.#context.promotions;
    const session = this.#options.session();
    // A promotion that has ended replication is finished by whichever instance has its record.
    if (mustStay() || session?.hasEndedReplication || current?.isRecorded) return undefined;
    if (this.#hasLed && this.#leaderTerm === 0) return 'the standby has another leader';
    // An instance that withholds its heartbeats gets no responses, and so sees no higher term.
    const other = activeAmong(others());
    if (other?.active && other.active.term > this.info.term) return `${other.name} has taken over`;
    if (isOffline && current?.isFinished) return 'no failover is in progress';
    if (this.#hasLed) return undefined;
    if (nowMs - this.#heldMs > ELECTION_MS) return "the standby's members no longer follow it";
    const isSourceLost = session?.isSourceLost ?? nowMs - this.#startedMs > SESSION_TIMEOUT_MS;
    const isPromoting = isOffline || (session !== undefined && current?.isFinished === false);
    return isSourceLost && !isPromoting ? 'it cannot follow the source' : undefined;
  }

  #depose(reason: string): void {
    if (this.signal.aborted) return;
    this.#context.logger.warn({ reason }, 'this instance is no longer active');
    this.#options.takeover?.withdraw();
    this.#deposed.abort();
  }
}
