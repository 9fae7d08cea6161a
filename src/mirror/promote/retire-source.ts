import type { RetireResult } from '../source/stream.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import type { PromotionReadiness } from './readiness.ts';

/**
 * Starts removing the learner from the source, which also counts the writes that the source has
 * accepted since replication ended (`missed`). Returns a function that waits for the result, but
 * does not keep clients waiting for a source that is down.
 */
export function startRetiring(
  replication: PromotionPipeline,
  readiness: PromotionReadiness,
  signal: AbortSignal,
): () => Promise<RetireResult> {
  const { confirmed: index, revision, diverged } = readiness.facts;
  const deadline = readiness.sourceDeadline(replication, signal);
  const request = new AbortController();
  const until = AbortSignal.any([signal, request.signal]);
  const retiring = replication.retire({ index, revision }, until);
  // A failure is thrown when the result is awaited.
  retiring.catch(() => undefined);
  return async () => {
    const result = await (deadline?.limit(retiring, request) ?? retiring);
    // The writes of a diverged source cannot be counted.
    return diverged === undefined ? result : { ...result, missed: undefined };
  };
}
