import type { PromotionIssue } from '../../promotion/issues.ts';
import type { PromotionRequest } from '../../promotion/types.ts';

/**
 * A watch moves on only when it receives an event. The others still wait at a revision that both
 * clusters share, so a member that installs the source's snapshot sends them what they have missed.
 */
const AFFECTED_WATCHERS =
  'a watcher that has started or received a change while the standby was writable';

export const RESTART_AFTER_UNDO = `once replication resumes, ${AFFECTED_WATCHERS} silently misses changes, so restart it then`;

export const RESTART_AFTER_FAILOVER = `${AFFECTED_WATCHERS} keeps the test's writes, and misses the primary's from that time: restart those, proxies first`;

/** Says what a rehearsal and its undo do to the standby's watchers. */
export function describeRehearsedWatches({
  skipCompaction,
}: PromotionRequest): readonly (PromotionIssue | string)[] {
  // The undo's plan repeats this, when the operator has to act on it.
  if (skipCompaction) return [{ kind: 'detail', text: RESTART_AFTER_UNDO }];
  return [
    'as in a failover, the standby is compacted, and its open watches are canceled unless --keep-watches is given. A reader that does not list again keeps its last view, which --skip-compaction avoids',
    "the undo lowers the standby's revision, so every client that watches it must disconnect first, including each grpc-proxy. Restart them afterwards, proxies first, and any other reader that remembers a revision",
  ];
}
