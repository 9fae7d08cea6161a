import type { LeaseBook } from './lease-book.ts';
import type { SourceHistory } from './source-history.ts';
import type { Questions } from './source-queries.ts';

/**
 * The components that query the source. They live as long as the WatchSource, across restarts of
 * its watches.
 */
export interface SourceAccess {
  readonly questions: Questions;
  readonly history: SourceHistory;
  readonly leases: LeaseBook;
}
