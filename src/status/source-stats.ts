import type { CounterName } from '../base/metrics.ts';
import type { SourceSections, SourceStatus } from './source-status.ts';

/** The position that the source itself reports, which may be ahead of what has arrived. */
export interface SourceProgress {
  /** Last index that the source has reported as committed, or 0 before its first report. */
  readonly index: number;
  /** True if entries that were committed at the previous report have still not arrived. */
  readonly isMissing: boolean;
  /**
   * Milliseconds since the local data last had everything that the source had committed. Undefined
   * if it never has.
   */
  readonly msSinceCaughtUp: number | undefined;
  /** The source's recent peak commit rate, in entries per second. */
  readonly rate: number;
  /** See `PolledProgress.rateIfLost`. */
  readonly rateIfLost?: number;
}

/** The entries that are stored locally, waiting for the destination. */
export interface Backlog {
  /** Last index that is stored on the local disk. */
  readonly durableIndex: number;
  readonly sizeBytes: number;
  /** Returns the size of the entries after an index. */
  bytesAfter(index: number): number;
}

/** Figures for the status and the metrics. */
export interface SourceStats {
  /** Last index received. */
  readonly received: number;
  readonly receivedBytes: number;
  readonly backlog: Backlog;
  /** True while the source is not read because the backlog has reached its size limit. */
  readonly isBacklogFull: boolean;
  readonly status: SourceStatus;
  /** The sections of /status that only this kind of source has. */
  readonly sections: SourceSections;
  /** Counters of this kind of source, as totals since the start. */
  readonly totals: readonly (readonly [CounterName, number])[];
}
