import type { ArchivedSource } from '../../server/status/archive-service.ts';

/** Records the primary into the context's history. Its state can be read at any time. */
export interface Recording {
  /** The cluster whose writes the data directory has; undefined until that is known. */
  readonly clusterId: bigint | undefined;
  readonly source: ArchivedSource;
  /** True while all that the primary has committed is arriving. */
  readonly isCaughtUp: boolean;
  /** Sets the metrics that the status does not have. */
  collectMetrics?(): void;
  /**
   * Records until the signal is aborted, and may then reject with its reason. Retries while the
   * primary is unreachable. Can be called again once it has ended.
   */
  run(signal: AbortSignal): Promise<void>;
}
