import { gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';

/*
 * From 3.5 on, etcd answers a call in gzip if the request names that encoding. It compresses each
 * message separately, on one core for each call. etcd does not promise this, so every caller must
 * cope with a refusal.
 */

export type CompressionMode = 'auto' | 'on' | 'off';

/** About how fast one core of a member compresses. On a faster link, gzip would be the limit. */
const GZIP_BYTES_PER_SECOND = 30e6;
/** A smaller gain is not worth the member's CPU. */
export const MIN_SPEEDUP = 1.5;

const SAMPLE_BYTES = 256 * 1024;
const PIECE_BYTES = 32 * 1024;
const MAX_PIECES = 64;

/** How many times faster data arrives in gzip, if it shrinks to `ratio` on a link of this rate. */
export function gzipSpeedup(linkBytesPerSecond: number, ratio: number): number {
  return Math.min(1 / ratio, GZIP_BYTES_PER_SECOND / linkBytesPerSecond);
}

/** True if a call failed because the server, or a proxy, does not support gzip. */
export function isGzipRefused(error: unknown): boolean {
  if (!(error instanceof SyncerError)) return false;
  const { status: code, etcd: text } = error.details;
  return code === status.UNIMPLEMENTED || /compress|grpc-encoding/i.test(String(text));
}

/** The latest messages of a transfer, kept to find out how well they would compress. */
export class GzipSample {
  readonly #pieces: Uint8Array[] = [];
  #bytes = 0;

  /** Keeps a reference, and does no other work. */
  add(message: Uint8Array): void {
    const piece = message.subarray(0, PIECE_BYTES);
    this.#pieces.push(piece);
    this.#bytes += piece.length;
    while (this.#bytes > SAMPLE_BYTES || this.#pieces.length > MAX_PIECES)
      this.#bytes -= this.#pieces.shift()?.length ?? 0;
  }

  /** The compressed size as a fraction of the plain size. Takes a few milliseconds. */
  ratio(): number {
    const compressed = this.#pieces.reduce((sum, piece) => sum + gzipSync(piece).length, 0);
    return this.#bytes === 0 ? 1 : compressed / this.#bytes;
  }
}

const WINDOW_MS = 1_000;
/** Fewer bytes say too little about the link or the data. */
const MIN_WINDOW_BYTES = 64 * 1024;
/** The link is the limit if the process spends this share of its time waiting for it. */
const MIN_WAITING_SHARE = 0.4;
/** Compressed responses that are larger than this, relative to their content, do not shrink. */
const MAX_RATIO = 0.85;
/** Compression ends after this long without need, and stays off as long if it was useless. */
const SETTLE_MS = 60_000;

class Window {
  readonly startMs = performance.now();
  readonly sample = new GzipSample();
  wireBytes = 0;
  plainBytes = 0;
  waitedMs = 0;
}

/**
 * Decides whether a client's pages and watches are requested in gzip, by measuring their responses.
 * Time that the process spends idle in the middle of a message is time spent waiting for the link:
 * the server has already produced the rest.
 */
export class ResponseCompression {
  readonly #logger: Logger;
  readonly #idleMs: () => number;
  #mode: CompressionMode;
  #isOn: boolean;
  #window = new Window();
  #lastIdleMs = 0;
  /** As measured before compression was switched on. */
  #linkBytesPerSecond = 0;
  /** While on: when to switch off, unless it is needed again. While off: the earliest return. */
  #settledMs = 0;

  /** @param idleMs returns the total time for which the event loop has been idle */
  constructor(
    mode: CompressionMode,
    logger: Logger,
    idleMs = (): number => performance.nodeTiming.idleTime,
  ) {
    this.#mode = mode;
    this.#isOn = mode === 'on';
    this.#logger = logger;
    this.#idleMs = idleMs;
  }

  /** True if the next call should ask for gzip. */
  get isOn(): boolean {
    return this.#isOn;
  }

  /** Switches compression off for good if `error` is a refusal, and returns true in that case. */
  handleRefusal(error: unknown): boolean {
    if (!isGzipRefused(error)) return false;
    if (this.#mode !== 'off')
      this.#logger.info(
        { reason: errorText(error) },
        'the primary refuses gzip, reading without it',
      );
    this.#mode = 'off';
    this.#isOn = false;
    return true;
  }

  /**
   * Records bytes from the network.
   *
   * @param isGzip whether their call asked for gzip. Calls from before the last switch are ignored
   * @param wereAwaited true if they continue a message on a stream that was being read
   */
  onChunk(isGzip: boolean, bytes: number, wereAwaited: boolean): void {
    if (this.#mode !== 'auto' || isGzip !== this.#isOn) return;
    const idleMs = this.#idleMs();
    if (wereAwaited) this.#window.waitedMs += idleMs - this.#lastIdleMs;
    this.#lastIdleMs = idleMs;
    this.#window.wireBytes += bytes;
  }

  /** Records a complete message, after decompression. */
  onMessage(isGzip: boolean, message: Uint8Array): void {
    if (this.#mode !== 'auto' || isGzip !== this.#isOn) return;
    const window = this.#window;
    window.plainBytes += message.length;
    if (!isGzip) window.sample.add(message);
    const nowMs = performance.now();
    if (nowMs - window.startMs < WINDOW_MS) return;
    this.#window = new Window();
    if (isGzip) this.#considerStopping(window, nowMs);
    else this.#considerStarting(window, nowMs);
  }

  #considerStarting({ startMs, wireBytes, waitedMs, sample }: Window, nowMs: number): void {
    if (nowMs < this.#settledMs || wireBytes < MIN_WINDOW_BYTES) return;
    if (waitedMs < MIN_WAITING_SHARE * (nowMs - startMs)) return;
    const rate = (1_000 * wireBytes) / waitedMs;
    if (gzipSpeedup(rate, 0) < MIN_SPEEDUP || gzipSpeedup(rate, sample.ratio()) < MIN_SPEEDUP)
      return;
    this.#linkBytesPerSecond = rate;
    this.#switch(true, nowMs, 'the link is the limit');
  }

  #considerStopping({ startMs, wireBytes, plainBytes }: Window, nowMs: number): void {
    const plainBytesPerSecond = (1_000 * plainBytes) / (nowMs - startMs);
    if (plainBytes >= MIN_WINDOW_BYTES && wireBytes > MAX_RATIO * plainBytes)
      this.#switch(false, nowMs, 'the data does not shrink');
    else if (plainBytesPerSecond > MIN_WAITING_SHARE * this.#linkBytesPerSecond)
      this.#settledMs = nowMs + SETTLE_MS;
    else if (nowMs >= this.#settledMs)
      this.#switch(false, nowMs - SETTLE_MS, 'the link is no longer the limit');
  }

  #switch(isOn: boolean, settlesFromMs: number, reason: string): void {
    this.#isOn = isOn;
    this.#settledMs = settlesFromMs + SETTLE_MS;
    this.#logger.info({ reason }, `reading from the primary ${isOn ? 'with' : 'without'} gzip`);
  }
}
