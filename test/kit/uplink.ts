import { setTimeout as sleep } from 'node:timers/promises';

/**
 * The most bytes sent per turn, so that a short message does not wait behind another connection's
 * whole buffer.
 */
const TURN_BYTES = 16 * 1024;

/**
 * One direction of a link, whose bandwidth all its connections share in turns. Several proxies can
 * use the same uplink, like the connections of one host.
 */
export class Uplink {
  readonly #bytesPerSecond: number;
  #last: Promise<void> = Promise.resolve();
  #waiting = 0;
  /** When the most recent send finishes. */
  #freeMs = 0;
  /** Total bytes sent. */
  bytes = 0;

  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Resolves when the bytes have been sent. */
  async send(bytes: number): Promise<void> {
    for (let rest = bytes; rest > 0; rest -= TURN_BYTES) {
      await this.#turn(Math.min(rest, TURN_BYTES));
    }
  }

  #turn(bytes: number): Promise<void> {
    // Timers fire late. While sends are queued, each turn therefore starts at the scheduled end of
    // the previous one.
    if (this.#waiting === 0) this.#freeMs = Math.max(this.#freeMs, performance.now());
    this.#waiting += 1;
    this.#last = this.#last.then(async () => {
      this.#freeMs += (1_000 * bytes) / this.#bytesPerSecond;
      const waitMs = this.#freeMs - performance.now();
      if (waitMs >= 1) await sleep(waitMs);
      this.bytes += bytes;
      this.#waiting -= 1;
    });
    return this.#last;
  }
}
