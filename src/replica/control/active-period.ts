import { needsNewLearner } from '../../base/errors/codes/learner.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { ModeContext } from '../../server/mode.ts';
import { activeAmong, type InstanceInfo } from '../member-lists/instance-info.ts';
import {
  type ActiveView,
  findReasonToStepDown,
  isDeposedBy,
  isPromotionOvertaken,
  type LeadingRole,
} from '../core/role.ts';
import type { TakeoverLink } from '../ha/takeover-link.ts';
import type { ReplicaSession } from '../session/session.ts';
import type { DirectionParts } from './instance.ts';

const CHECK_MS = 10;
/** How long the members may be kept from other instances while this one has no session. */
const SESSION_TIMEOUT_MS = 20_000;

interface ActivePeriodOptions extends Pick<DirectionParts, 'state' | 'opened'> {
  readonly role: LeadingRole;
  /** undefined when a promotion is resumed or a switchover claims the standby. */
  readonly takeover: TakeoverLink | undefined;
  readonly own: () => InstanceInfo;
  readonly others: () => readonly InstanceInfo[];
}

/** Observes one period as the active instance, and ends it when `findReasonToStepDown` says so. */
export class ActivePeriod {
  /** Aborted when the instance is deposed, or the direction is stopping. */
  readonly signal: AbortSignal;
  readonly #context: ModeContext;
  readonly #options: ActivePeriodOptions;
  readonly #deposed = new AbortController();
  readonly #startedMs = performance.now();
  #heldMs = this.#startedMs;
  #hasLed = false;
  #hasCaughtUp = false;
  #hasLostLearner = false;
  #isPromotionOvertaken = false;

  constructor(context: ModeContext, options: ActivePeriodOptions) {
    this.#context = context;
    this.#options = options;
    this.signal = AbortSignal.any([context.signal, this.#deposed.signal]);
  }

  /** True if the standby has caught up with the source during this period. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp;
  }

  /** True if this period has ended because its learner cannot be resumed. */
  get hasLostLearner(): boolean {
    return this.#hasLostLearner;
  }

  /** True if `confirmYield` has ended this period. */
  get isPromotionOvertaken(): boolean {
    return this.#isPromotionOvertaken;
  }

  get info(): NonNullable<InstanceInfo['active']> {
    const session = this.#session;
    const term = this.#term;
    if (session === undefined) return { term, isImpaired: false };
    const isCutOff = this.#hasLed && !session.node.leader.hasQuorum;
    const { isSourceLost } = session;
    const isBorrowing = session.node.isSilent;
    return { term, isImpaired: isSourceLost || isCutOff, isSourceLost, isBorrowing };
  }

  /** Runs `work` until it ends or the role is lost. Rejects with any other failure. */
  async run(work: () => Promise<void>): Promise<void> {
    const timer = setInterval(() => this.#check(performance.now()), CHECK_MS);
    try {
      await work();
    } catch (thrown) {
      // The two reasons differ if the direction stops after the role was lost.
      if (thrown === this.signal.reason || thrown === this.#context.signal.reason) return;
      const error = toSyncerError(thrown);
      if (!isDeposedBy(error.code)) throw error;
      this.#hasLostLearner = needsNewLearner(error.code);
      this.#depose(error.message);
    } finally {
      clearInterval(timer);
    }
  }

  /**
   * Returns true if the members may elect their own leader, and otherwise ends this period.
   *
   * @param isListed true if the member list showed a promotion when the session started
   */
  confirmYield(isListed: boolean): boolean {
    const isMarked = isListed || this.#options.opened()?.promotable.hasMarked === true;
    if (!isPromotionOvertaken(this.#view(performance.now()), isMarked)) return true;
    this.#isPromotionOvertaken = true;
    this.#depose('another instance has led the standby since the promotion began');
    return false;
  }

  get #session(): ReplicaSession | undefined {
    return this.#options.opened()?.session;
  }

  /** 0 unless the session leads. */
  get #leaderTerm(): number {
    const leader = this.#session?.node.leader;
    return leader?.isLeading || leader?.isRenewing ? leader.term : 0;
  }

  get #term(): number {
    return Math.max(this.#options.takeover?.term ?? 0, this.#leaderTerm);
  }

  #check(nowMs: number): void {
    const { takeover, state } = this.#options;
    if (takeover?.isHeld) this.#heldMs = nowMs;
    if (!this.#hasLed && this.#leaderTerm > 0) {
      this.#hasLed = true;
      takeover?.release();
    }
    this.#hasCaughtUp ||= this.#hasLed && this.#session?.isCaughtUp === true;
    const reason = findReasonToStepDown(state(), this.#view(nowMs));
    if (reason !== undefined) this.#depose(reason);
  }

  #view(nowMs: number): ActiveView {
    const session = this.#session;
    const { own, others } = this.#options;
    const other = activeAmong(others());
    const isNewer = ({ rank }: InstanceInfo): boolean => rank > own().rank;
    const sessionState = session?.hasEndedReplication ? 'ended' : 'open';
    const leadership = this.#leaderTerm > 0 ? 'held' : 'lost';
    return {
      role: this.#options.role,
      session: session === undefined ? 'none' : sessionState,
      leadership: this.#hasLed ? leadership : 'pending',
      sinceElectedMs: nowMs - this.#heldMs,
      successor: other?.active && other.active.term > this.#term ? other.name : undefined,
      stalledBy: session?.node.isPromotionStalled ? others().find(isNewer)?.name : undefined,
      isSourceLost: session?.isSourceLost ?? nowMs - this.#startedMs > SESSION_TIMEOUT_MS,
    };
  }

  #depose(reason: string): void {
    if (this.signal.aborted) return;
    this.#context.logger.warn({ reason }, 'this instance is no longer active');
    this.#options.takeover?.withdraw();
    this.#deposed.abort();
  }
}
