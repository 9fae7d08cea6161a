import type { PromotionIssue, PromotionRequest } from '../../server/promotion/types.ts';
import type { InspectedRehearsal } from '../rehearsal/inspect.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import type { SourceProbe } from './source-deadline.ts';

/** What a `MirrorPromotion` needs from the instance that runs it. */
export interface PromotionOptions {
  readonly request: PromotionRequest;
  readonly clusterId: bigint;
  /** When it was requested, if clients have also waited for the end of a rehearsal. */
  readonly startedMs?: number | undefined;
  readonly probe: SourceProbe;
  /** The reason why no learner could be added, although the source is up. */
  readonly noLearnerReason?: PromotionIssue | undefined;
  /** The evidence, if any, that the source's history has diverged from the destination's. */
  readonly diverged?: string | undefined;
  /**
   * True if the request had to wait for a connection to the source. --accept-loss is then ignored
   * if the source responds.
   */
  readonly isLate?: boolean;
  /** True if the promotion record already exists, and this promotion finishes an earlier one. */
  readonly isResumed?: boolean;
  /** Copies a rehearsal's keys from the destination to the data directory. */
  readonly keepRehearsal?: ((clusterId: bigint) => Promise<void>) | undefined;
  /** Compares the source with the destination, and returns the number of differences. */
  readonly compare: (signal: AbortSignal) => Promise<number>;
  /** Returns further warnings. It runs beside the other steps, so that clients do not wait for it. */
  readonly findWarnings?: (
    replication: PromotionPipeline,
    signal: AbortSignal,
  ) => Promise<readonly string[]>;
  /** For a dry run, which finds the standby as a rehearsal's test has left it. */
  readonly inspectRehearsal?: (signal: AbortSignal) => Promise<InspectedRehearsal | undefined>;
}
