import type { AuthState } from '../../../base/model/changes.ts';
import type { LeaseCache } from '../../../watch/lease-cache.ts';
import type { SourceHistory } from '../../../watch/source-history.ts';
import type { SourceQueries } from '../../../watch/source-queries.ts';

/**
 * The components that query the source. They live as long as the WatchSource, across restarts of
 * its watches.
 */
export interface SourceAccess {
  readonly queries: SourceQueries;
  readonly history: SourceHistory;
  readonly leases: LeaseCache;
  /** See `PolledProgress.noteArrival`. */
  readonly onArrival?: (revision: number) => void;
  /** Returns undefined if the source's users and roles cannot be read now. */
  readonly readAuth: () => Promise<AuthState | undefined>;
}
