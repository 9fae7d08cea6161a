import { GzipSample, gzipSpeedup, MIN_SPEEDUP } from '../etcd/client/compression.ts';

/** A measurement ends after this much waiting, which covers TCP's slow start, or this many bytes. */
const WINDOW_MS = 500;
const WINDOW_BYTES = 8 * 1024 * 1024;
/** Fewer bytes say too little about the link or the data. */
const MIN_WINDOW_BYTES = 128 * 1024;
/** The time that it takes to start another transfer, and the least that it must save. */
const RESTART_SECONDS = 1;
/**
 * Gzip would slow a member down much more than whatever keeps it busy for a while. So a transfer must
 * stay slow for this share of the time that gzip would take, up to the maximum.
 */
const SLOW_SHARE = 0.1;
const MAX_SLOW_SECONDS = 30;
/** Gzip is dropped after this many in a row, which a single pause cannot cause. */
const SLOW_GZIP_MEASUREMENTS = 3;

export type Choice = 'gzip' | 'plain';

/**
 * Measures an uncompressed snapshot transfer, and decides whether starting again in gzip would end
 * sooner. A snapshot cannot be resumed, so the bytes received so far count against a restart.
 */
export class LinkProbe {
  readonly #sample = new GzipSample();
  readonly #window = new RateWindow();
  readonly #isLocal: () => boolean;
  readonly #gzipRate: number;
  /** When the first of the present run of slow measurements ended, on the window's clock. */
  #slowSinceSeconds: number | undefined;

  /**
   * @param isLocal true if the member is at this site, where a slow transfer means a busy member
   * @param gzipRate what an earlier attempt in gzip has reached, in bytes per second
   */
  constructor(isLocal = (): boolean => false, gzipRate = Number.POSITIVE_INFINITY) {
    this.#isLocal = isLocal;
    this.#gzipRate = gzipRate;
  }

  /** In bytes per second, as last measured; 0 before that. */
  get rate(): number {
    return this.#window.rate;
  }

  /**
   * Records a chunk. Returns a decision, or undefined while it is still measuring.
   *
   * @param waitedMs time spent waiting for the chunk or for the rate limit, but not for the disk
   */
  add(chunk: Uint8Array, waitedMs: number, totalBytes: number): Choice | undefined {
    this.#sample.add(chunk);
    if (!this.#window.add(chunk.length, waitedMs)) return undefined;
    const gzipRate = this.#fasterGzipRate(totalBytes);
    if (gzipRate === undefined) {
      this.#slowSinceSeconds = undefined;
      return 'plain';
    }
    // The first slow measurement does not count, since it may be one pause of any length.
    this.#slowSinceSeconds ??= this.#window.totalSeconds;
    const neededSeconds = Math.min(MAX_SLOW_SECONDS, (SLOW_SHARE * totalBytes) / gzipRate);
    return this.#window.totalSeconds - this.#slowSinceSeconds > neededSeconds ? 'gzip' : undefined;
  }

  /** The rate to expect in gzip, or undefined if that does not pay for a restart. */
  #fasterGzipRate(totalBytes: number): number | undefined {
    const rateAt = (ratio: number): number =>
      Math.min(this.#gzipRate, this.rate * gzipSpeedup(this.rate, ratio));
    // The sample is compressed only if the best case would pay.
    if (!this.#window.isOvertakenAt(rateAt(0), totalBytes) || this.#isLocal()) return undefined;
    const rate = rateAt(this.#sample.ratio());
    return this.#window.isOvertakenAt(rate, totalBytes) ? rate : undefined;
  }
}

/** Checks a `LinkProbe`'s choice of gzip, which is wrong if the member's CPU was the limit. */
export class GzipProbe {
  readonly #window = new RateWindow();
  readonly #plainRate: number;
  #slowMeasurements = 0;

  /** @param plainRate what the uncompressed transfer has reached, in bytes per second */
  constructor(plainRate: number) {
    this.#plainRate = plainRate;
  }

  /** In bytes per second after decompression, as last measured. */
  get rate(): number {
    return this.#window.rate;
  }

  /** Like `LinkProbe.add`. */
  add(chunk: Uint8Array, waitedMs: number, totalBytes: number): Choice | undefined {
    if (!this.#window.add(chunk.length, waitedMs)) return undefined;
    const isSlow = this.#window.isOvertakenAt(this.#plainRate, totalBytes);
    this.#slowMeasurements = isSlow ? this.#slowMeasurements + 1 : 0;
    return this.#slowMeasurements < SLOW_GZIP_MEASUREMENTS ? 'gzip' : 'plain';
  }
}

class RateWindow {
  rate = 0;
  /** All the time spent waiting so far. */
  totalSeconds = 0;
  #receivedBytes = 0;
  #bytes = 0;
  #waitedMs = 0;

  /** Returns true if the bytes complete a measurement. */
  add(bytes: number, waitedMs: number): boolean {
    this.#receivedBytes += bytes;
    this.#bytes += bytes;
    this.#waitedMs += waitedMs;
    this.totalSeconds += waitedMs / 1_000;
    const hasWaited = this.#waitedMs >= WINDOW_MS && this.#bytes >= MIN_WINDOW_BYTES;
    if (!hasWaited && this.#bytes < WINDOW_BYTES) return false;
    this.rate = (1_000 * this.#bytes) / Math.max(1, this.#waitedMs);
    this.#bytes = 0;
    this.#waitedMs = 0;
    return true;
  }

  /** True if a new transfer at `rate` would end clearly sooner than this one. */
  isOvertakenAt(rate: number, totalBytes: number): boolean {
    const remainingSeconds = (totalBytes - this.#receivedBytes) / this.rate;
    return remainingSeconds > MIN_SPEEDUP * (totalBytes / rate + RESTART_SECONDS);
  }
}
