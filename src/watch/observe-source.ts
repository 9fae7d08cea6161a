import { SyncerError } from '../base/errors/errors.ts';
import { pause } from '../base/util/pause.ts';
import { findContradiction, type KnownHistory, type Observation } from './history-evidence.ts';
import { findFingerprintMismatch, type HistoryFingerprint } from './history-fingerprint.ts';
import type { WatchedCluster } from './watched-cluster.ts';
import type { SourceQueries } from './source-queries.ts';

/**
 * A contradiction only counts if it persists for this long: a member that has just started may lag.
 */
export const RECHECK_MS = 2_000;

interface ObserveOptions extends Pick<WatchedCluster, 'client' | 'raftFromMetrics'> {
  readonly queries: SourceQueries;
  /** A full check detects the server again, and falls back to /metrics for the raft index. */
  readonly isFull: boolean;
  readonly known: () => KnownHistory & { readonly fingerprint: HistoryFingerprint | undefined };
  readonly signal: AbortSignal;
}

/**
 * Reads the evidence of the source's history. Throws SOURCE_HISTORY_DIVERGED if it contradicts what
 * is known twice, RECHECK_MS apart.
 */
export async function observeSource(options: ObserveOptions): Promise<Observation> {
  const first = await observeOnce(options);
  if (first.reason === undefined) return first.observed;
  await pause(RECHECK_MS, options.signal);
  const { observed, reason } = await observeOnce(options);
  if (reason === undefined) return observed;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', reason);
}

async function observeOnce(
  options: ObserveOptions,
): Promise<{ observed: Observation; reason: string | undefined }> {
  const { client, queries, raftFromMetrics, isFull } = options;
  // Captured first: events that arrive during the requests may be newer than the responses.
  const { fingerprint, ...known } = options.known();
  const header = await queries.header();
  const reported = isFull
    ? ((await queries.detectServer()) ?? (await raftFromMetrics()))
    : await queries.raftPosition();
  // A member that lags behind the known revisions proves nothing. Also, a member does not report
  // its index and revision atomically, and a revision newer than the index would look like a
  // restore. So the revision is capped at that of the earlier header.
  const isUsable = reported !== undefined && reported.revision >= Math.max(...known.revisions);
  const raft = isUsable
    ? { ...reported, revision: Math.min(reported.revision, header.revision) }
    : undefined;
  const observed = { ...header, raft };
  const reason =
    findContradiction(known, observed) ??
    (fingerprint && (await findFingerprintMismatch(client, fingerprint)));
  return { observed, reason };
}
