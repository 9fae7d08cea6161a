import { type ByteString, fromByteString } from '../base/model/bytes.ts';
import { FROM_KEY } from '../base/model/ranges.ts';
import { pause } from '../base/util/pause.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isCompacted } from '../etcd/client/is-compacted.ts';
import type { Change } from './change.ts';
import { PrefixWatch } from './prefix-watch.ts';

/** For each thousand revisions that etcd sends, it reads all the later ones again. */
export const MAX_REVISIONS = 10_000;
const POLL_MS = 20;

interface HistoryOptions {
  readonly after: number;
  readonly upTo: number;
  /** Gives each deletion its key's lease, at the cost of transferring all previous values. */
  readonly withPrevious?: boolean;
  readonly signal: AbortSignal;
}

/**
 * Passes a cluster's changes between two revisions to `visit`, in order. Returns false if they are too
 * many, or some are missing, as after a compaction. The client must be allowed to read all keys.
 * Its member needs no leader.
 */
export async function readHistory(
  client: EtcdClient,
  { after, upTo, withPrevious = false, signal }: HistoryOptions,
  visit: (changes: readonly Change[]) => void | Promise<void>,
): Promise<boolean> {
  if (upTo === after) return true;
  if (upTo < after || upTo - after > MAX_REVISIONS) return false;
  using watch = new PrefixWatch(client, after);
  await watch.open('' as ByteString, { withPrevious });
  // Every revision has an event, so this need not trust a progress notification.
  for (let visited = after; visited < upTo;) {
    await pause(POLL_MS, signal);
    const changes = watch.take(upTo);
    if (changes.length > 0) await visit(changes);
    else if (watch.reached >= upTo || watch.advance(upTo) !== undefined) return false;
    visited = changes.at(-1)?.revision ?? visited;
  }
  // etcd accepts a watch from the compacted revision itself, but may have dropped its deletions.
  const anyKey = fromByteString(FROM_KEY);
  return !(await isCompacted(client, anyKey, Math.max(1, after), { serializable: true }));
}
