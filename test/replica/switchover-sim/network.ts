import { setImmediate } from 'node:timers/promises';
import type { Dice } from '../../oracle/dice.ts';

/** A machine that runs one etcd member or one etcd-syncer process. */
export class Host {
  isUp = true;
  /** Incremented by a crash, which cancels the host's timers and the messages on their way to it. */
  incarnation = 0;
  /** The end of the partition from each other host. */
  readonly cutUntil = new Map<Host, number>();
  readonly name: string;
  readonly latencyMs: number;

  constructor(name: string, dice: Dice) {
    this.name = name;
    this.latencyMs = 1 + dice.roll(4);
  }
}

interface Timer {
  readonly host: Host | undefined;
  readonly incarnation: number | undefined;
  readonly action: () => void;
}

/** The simulated clock, and the delivery of messages. Without faults, each link keeps its order. */
export class Network {
  now = 0;
  /** The share of messages that are lost, and likewise of those delayed and those duplicated. */
  faultRate = 0;
  /** True if a partition delays messages until it ends, as TCP does, instead of dropping them. */
  buffersPartitions = false;
  readonly #dice: Dice;
  readonly #due = new Map<number, Timer[]>();
  #hasSettledPromise = false;

  constructor(dice: Dice) {
    this.#dice = dice;
  }

  /** Runs `action` later, unless the host has crashed by then. */
  after(delayMs: number, host: Host | undefined, action: () => void): void {
    const timer = { host, incarnation: host?.incarnation, action };
    const time = this.now + Math.max(1, delayMs);
    const timers = this.#due.get(time);
    if (timers === undefined) this.#due.set(time, [timer]);
    else timers.push(timer);
  }

  /** Repeats `action` for as long as `isActive` holds. */
  every(intervalMs: number, host: Host | undefined, isActive: () => boolean, action: () => void) {
    const run = (): void => {
      if (!isActive()) return;
      this.after(intervalMs, host, run);
      action();
    };
    this.after(1 + this.#dice.roll(intervalMs), host, run);
  }

  /** Resolves with false after the timeout, and never settles if the host crashes. */
  until(host: Host, isDone: () => boolean, timeoutMs = Infinity, signal?: AbortSignal) {
    const deadline = this.now + timeoutMs;
    return new Promise<boolean>((resolve, reject) => {
      const check = (): void => {
        if (signal?.aborted) reject(signal.reason);
        else if (isDone()) resolve(true);
        else if (this.now >= deadline) resolve(false);
        else {
          this.after(5, host, check);
          return;
        }
        this.yieldToPromises();
      };
      this.after(1, host, check);
    });
  }

  /** Makes the clock wait for promises that have just been settled. */
  yieldToPromises(): void {
    this.#hasSettledPromise = true;
  }

  canReach(from: Host, to: Host): boolean {
    return from.isUp && to.isUp && (from.cutUntil.get(to) ?? 0) <= this.now;
  }

  cut(one: Host, other: Host, durationMs: number): void {
    one.cutUntil.set(other, this.now + durationMs);
    other.cutUntil.set(one, this.now + durationMs);
  }

  transmit(from: Host, to: Host, mayDuplicate: boolean, deliver: () => void): void {
    if (!(from.isUp && to.isUp)) return;
    const cutMs = Math.max(0, (from.cutUntil.get(to) ?? 0) - this.now);
    if (cutMs > 0 && !this.buffersPartitions) return;
    let delayMs = cutMs + from.latencyMs + to.latencyMs;
    if (this.faultRate > 0) {
      const dice = this.#dice;
      const extraMs = (): number => dice.roll(dice.pick([20, 200, 2_500]));
      if (dice.chance(this.faultRate)) return;
      if (dice.chance(this.faultRate)) delayMs += extraMs();
      if (mayDuplicate && dice.chance(this.faultRate)) this.after(delayMs + extraMs(), to, deliver);
    }
    this.after(delayMs, to, deliver);
  }

  /** Advances the clock until `isDone` holds, and returns false if that takes too long. */
  async run(timeoutMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    for (const end = this.now + timeoutMs; this.now < end; ) {
      this.now += 1;
      const timers = this.#due.get(this.now);
      if (timers !== undefined) {
        this.#due.delete(this.now);
        for (const { host, incarnation, action } of timers)
          if (host === undefined || (host.isUp && host.incarnation === incarnation)) action();
      }
      if (this.#hasSettledPromise) {
        this.#hasSettledPromise = false;
        // Let the woken code run up to its next wait.
        await setImmediate();
      }
      if (this.now % 50 === 0 && isDone()) return true;
    }
    return false;
  }
}
