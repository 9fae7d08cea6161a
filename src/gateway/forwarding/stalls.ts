const BEAT_MS = 250;
/** Also how long the listen queue may take to empty afterwards. */
const STALL_MS = 500;

/**
 * Notices that the process was frozen or starved of CPU. The kernel accepts connections meanwhile, so
 * their clients may have given up long before the gateway sees them.
 */
export class StallWatch implements Disposable {
  readonly #timer = setInterval(() => this.#beat(), BEAT_MS).unref();
  #beatMs = performance.now();
  #stalledMs = Number.NEGATIVE_INFINITY;

  get hasJustStalled(): boolean {
    this.#beat();
    return this.#beatMs - this.#stalledMs < STALL_MS;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #beat(): void {
    const nowMs = performance.now();
    if (nowMs - this.#beatMs > STALL_MS) this.#stalledMs = nowMs;
    this.#beatMs = nowMs;
  }
}
