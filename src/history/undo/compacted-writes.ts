import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import { copyOf } from '../../storage/snapshot/rows.ts';
import type { Timeline } from '../replay/timeline.ts';
import type { Interval, KeyTest } from '../selection.ts';

/** What one or more writes did to a key. A record is undefined if the key did not exist. */
export interface NetWrite {
  readonly key: ByteString;
  /** The writes lie within these. */
  readonly revisions: Interval;
  readonly previous: KeyRecord | undefined;
  readonly record: KeyRecord | undefined;
}

/**
 * Yields the net effect of the revisions that etcd compacted between two snapshots. Yields nothing
 * for any other two timelines.
 */
export async function* compactedWrites(
  earlier: Timeline | undefined,
  later: Timeline,
  isSelected: KeyTest,
  signal: AbortSignal,
): AsyncGenerator<NetWrite> {
  const { revision } = later.start;
  if (earlier?.rowsUpTo === undefined || earlier.rowsUpTo >= revision) return;
  const revisions = { from: earlier.rowsUpTo + 1, to: revision };
  const remaining = new Map<ByteString, KeyRecord>();
  for await (const [key, record] of keysAt(later, revision, isSelected, signal))
    if (record !== undefined) remaining.set(key, record);
  for await (const [key, previous] of keysAt(earlier, earlier.rowsUpTo, isSelected, signal)) {
    if (previous === undefined) continue;
    const record = remaining.get(key);
    // A key that was created again remains, and so follows its delete.
    if (record?.createRevision !== previous.createRevision) {
      yield { key, revisions, previous, record: undefined };
      continue;
    }
    remaining.delete(key);
    if (record.modRevision !== previous.modRevision) yield { key, revisions, previous, record };
  }
  for (const [key, record] of remaining) yield { key, revisions, previous: undefined, record };
}

/** Yields each selected key of a snapshot as it was at a revision: without a record if deleted. */
export async function* keysAt(
  timeline: Timeline,
  revision: number,
  isSelected: KeyTest,
  signal: AbortSignal,
): AsyncGenerator<readonly [ByteString, KeyRecord | undefined]> {
  await using input = await timeline.open(timeline.start);
  const snapshot = required(input.snapshot, 'a snapshot');
  const seen = new Set<ByteString>();
  for await (const rows of snapshot.rows('descending', 'comparing the saved files')) {
    signal.throwIfAborted();
    for (const row of rows) {
      if (row.revision > revision || seen.has(row.key) || !isSelected(row.key)) continue;
      seen.add(row.key);
      const { key, record } = copyOf(row);
      yield [key, record];
    }
  }
}
