import type { LogMap, Span } from './log-map.ts';
import type { InjectedEntry } from './types.ts';

/* Bounds the injected entries, all of which the leader writes again with each record. */

const KIB = 1024;
/** Charged for each entry, so that empty ones are bounded too. */
const OVERHEAD_BYTES = 16;
/** The limit for the entries that are queued, and for those that are not committed yet. */
const MAX_BACKLOG_BYTES = 1024 * KIB;
/** Old spans are kept so that a disconnected member can catch up without a snapshot. */
const KEPT = { spans: 1_000, bytes: 1024 * KIB };
/** The limits while a connected member lags, or needs every span after its snapshot. */
const MAX = { spans: 20_000, bytes: 4096 * KIB };

/** The entries that wait for the leader's next record. */
export class InjectionQueue {
  #entries: InjectedEntry[] = [];
  #bytes = 0;

  get first(): InjectedEntry | undefined {
    return this.#entries[0];
  }

  /** False while the local disk or a majority of the members does not keep up. */
  hasRoom(logMap: LogMap, commit: number): boolean {
    const spans = logMap.spansAfter(commit);
    const bytes = Math.max(this.#bytes, bytesOf(spans));
    return bytes < MAX_BACKLOG_BYTES && spans.length < MAX.spans;
  }

  push(entries: readonly InjectedEntry[]): void {
    for (const entry of entries) {
      // Source entries cannot be mapped until their replacement has been, so it goes first.
      if (entry.replaces === undefined) this.#entries.push(entry);
      else this.#entries.unshift(entry);
      this.#bytes += weightOf(entry.data);
    }
  }

  /** Removes and returns the first entries that have the same type, and so can share a span. */
  takeBatch(): readonly InjectedEntry[] {
    const other = this.#entries.findIndex(({ type }) => type !== this.first?.type);
    const batch = this.#entries.splice(0, other < 0 ? this.#entries.length : other);
    for (const { data } of batch) this.#bytes -= weightOf(data);
    return batch;
  }

  clear(): void {
    this.#entries = [];
    this.#bytes = 0;
  }
}

/**
 * Trims a log map that has grown too large, but never beyond `commit`.
 *
 * @param sharedIndex the last index that all following members have
 * @param keepsMore true if a member may be waiting for a snapshot, or can no longer get one
 */
export function withinLimits(
  logMap: LogMap,
  commit: number,
  sharedIndex: number,
  keepsMore: boolean,
): LogMap {
  if (!exceeds(logMap, keepsMore ? MAX : KEPT)) return logMap;
  const trimmed = logMap.trimmed(Math.min(sharedIndex, commit));
  return exceeds(trimmed, MAX) ? trimmed.trimmed(commit) : trimmed;
}

function exceeds(logMap: LogMap, { spans, bytes }: typeof MAX): boolean {
  return logMap.size > spans || bytesOf(logMap.record.spans) > bytes;
}

function bytesOf(spans: readonly Span[]): number {
  let bytes = 0;
  for (const { own } of spans) for (const data of own) bytes += weightOf(data);
  return bytes;
}

function weightOf(data: Uint8Array): number {
  return data.length + OVERHEAD_BYTES;
}
