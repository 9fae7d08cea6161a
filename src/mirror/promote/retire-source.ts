import { pause } from '../../base/util/pause.ts';
import type { ReplicationEnd, RetireResult } from '../source-api/stream.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import type { PromotionReadiness } from './readiness.ts';

/** For the source's position, and then for the entries up to it. Clients are waiting meanwhile. */
const RECEIVE_TIMEOUT_MS = 2_000;
const POLL_MS = 10;

export interface Retired extends RetireResult {
  /** How many of the `missed` writes may be in the pair's scope; undefined = unknown. */
  readonly lost: number | undefined;
}

/**
 * Starts removing the learner from the source, which also counts the writes that the source has
 * accepted since replication ended (`missed`). Returns a function that waits for the result, but
 * does not keep clients waiting for a source that is down.
 *
 * @param readStored returns the revision at which such a source was last seen
 */
export function startRetiring(
  replication: PromotionPipeline,
  readiness: Pick<PromotionReadiness, 'facts' | 'sourceDeadline'>,
  signal: AbortSignal,
  readStored?: () => Promise<number | undefined>,
): () => Promise<Retired> {
  const { confirmed: index, revision, diverged, refutation, isSourceAnswering } = readiness.facts;
  const deadline = readiness.sourceDeadline(replication, signal);
  const request = new AbortController();
  const until = AbortSignal.any([signal, request.signal]);
  const mayHaveTenants = isSourceAnswering && !replication.destination.filter.isIdentity;
  const retiring = retire(replication, { index, revision }, mayHaveTenants, until);
  // A failure is thrown when the result is awaited.
  retiring.catch(() => undefined);
  const stored = isSourceAnswering ? undefined : readStored?.();
  return async () => {
    const result = await (deadline?.limit(retiring, request) ?? retiring);
    // The writes of a diverged source cannot be counted, nor those that a faulty member lacks.
    if ((diverged ?? refutation) !== undefined)
      return { ...result, missed: undefined, lost: undefined };
    if (result.missed !== undefined) return result;
    const lead = ((await stored) ?? 0) - revision;
    // A lead of 0 does not prove that nothing was written later.
    return lead > 0 ? { ...result, missed: lead, lost: lead } : result;
  };
}

/** The source's revision counts every tenant's writes. Only the entries show which are the pair's. */
async function retire(
  replication: PromotionPipeline,
  end: ReplicationEnd,
  mayHaveTenants: boolean,
  signal: AbortSignal,
): Promise<Retired> {
  // This comes first, because a learner that has been removed receives nothing more.
  const hasEntries = mayHaveTenants && (await receiveAll(replication, signal).catch(() => false));
  const result = await replication.retire(end, signal);
  if (!hasEntries || !result.missed) return { ...result, lost: result.missed };
  const inScope = await replication.writesAfter(end.index).catch(() => undefined);
  return { ...result, lost: Math.min(inScope ?? result.missed, result.missed) };
}

/** Returns true once everything that the source has committed so far has been received. */
async function receiveAll(replication: PromotionPipeline, signal: AbortSignal): Promise<boolean> {
  const barrier = await replication.readIndex(RECEIVE_TIMEOUT_MS, signal);
  if (barrier === undefined) return false;
  const untilMs = performance.now() + RECEIVE_TIMEOUT_MS;
  while (replication.received < barrier && performance.now() < untilMs)
    await pause(POLL_MS, signal);
  return replication.received >= barrier;
}

/** Takes the place of the result of `startRetiring` in a rehearsal. */
export async function keepLearner(): Promise<Retired> {
  return { text: 'keeps following the primary', missed: undefined, lost: undefined };
}
