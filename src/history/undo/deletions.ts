import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { isUnreadable, metadataOf } from '../kubernetes.ts';
import { listHistory } from '../list.ts';
import type { Timeline } from '../replay/timeline.ts';
import type { Workspace } from '../replay/workspace.ts';
import { ALWAYS, includes, type KeyTest, type Selection } from '../selection.ts';
import { compactedWrites, type NetWrite } from './compacted-writes.ts';

/*
 * Kubernetes deletes an object with a finalizer or a grace period in steps. A put *marks* it with
 * a deletionTimestamp, controllers may update it several times, and only then is its key deleted.
 * An object that comes back with the mark is deleted again.
 */

export interface DeletionSearch {
  readonly timelines: readonly Timeline[];
  /** An unreadable object had no mark before this revision, and counts as marked from it on. */
  readonly deletionBegan?: number | undefined;
  readonly workspace: Workspace;
}

/** A write that has marked an object, has updated a marked one, or has deleted a key. */
export interface DeletionStep extends NetWrite {
  /** The write that began the deletion; undefined if it is not among those that were read. */
  readonly first: (NetWrite & { readonly previous: KeyRecord }) | undefined;
}

/** Returns undefined if the object is unreadable, and may or may not have the mark. */
export function isMarked(
  key: ByteString,
  { value, version, modRevision }: KeyRecord,
  deletionBegan: number | undefined,
): boolean | undefined {
  if (!isUnreadable(value)) return metadataOf(key, value)?.isTerminating === true;
  // The API server never creates an object with the mark.
  if (version === 1) return false;
  return deletionBegan === undefined ? undefined : modRevision >= deletionBegan;
}

/** Yields the steps of the selected keys' deletions, oldest first. */
export async function* deletionSteps(
  search: DeletionSearch,
  selection: Pick<Selection, 'revisions' | 'times'> & { readonly isSelected: KeyTest },
): AsyncGenerator<DeletionStep> {
  const firsts = new Map<ByteString, DeletionStep['first']>();
  for await (const write of writesIn(search, selection)) {
    if (write === 'gap') {
      firsts.clear();
      continue;
    }
    const { key, previous, record } = write;
    // An object that was put back with its mark has version 1, and continues the deletion before it.
    const isPutBack = previous === undefined && record?.version === 1;
    if (record && !isMarked(key, record, search.deletionBegan)) {
      firsts.delete(key);
      continue;
    }
    if (previous && isMarked(key, previous, search.deletionBegan) === false)
      firsts.set(key, { ...write, previous: { ...previous, value: Buffer.from(previous.value) } });
    else if (previous === undefined && !isPutBack) firsts.delete(key);
    yield { ...write, first: firsts.get(key) };
  }
}

/**
 * Yields the write that began each object's deletion, if the input has it.
 *
 * @param marked for each key, the revision of a value that has the mark
 * @param likelyFrom the earlier revisions cost another replay, and are read only if needed
 */
export async function* findFirstSteps(
  search: DeletionSearch,
  marked: ReadonlyMap<ByteString, number>,
  likelyFrom: number,
): AsyncGenerator<NonNullable<DeletionStep['first']>> {
  const pending = new Map(marked);
  const earliest = (search.timelines[0]?.start.revision ?? 0) + 1;
  for (const from of new Set([Math.max(earliest, likelyFrom), earliest])) {
    const to = [...pending.values()].reduce((a, b) => Math.max(a, b), 0);
    if (to < from) continue;
    // A write within a compacted range shows only in the snapshot after that range.
    const end = search.timelines.find(({ start }) => start.revision >= to)?.start.revision ?? to;
    const isSelected: KeyTest = key => pending.has(key);
    const steps = deletionSteps(search, { revisions: { from, to: end }, isSelected });
    for await (const { key, record, first } of steps) {
      if (first === undefined || record === undefined) continue;
      if (record.modRevision === pending.get(key) && pending.delete(key)) yield first;
    }
  }
}

/** Yields the selected writes, and 'gap' where some may be missing. */
async function* writesIn(
  { timelines, workspace }: DeletionSearch,
  selection: Selection & { readonly isSelected: KeyTest },
): AsyncGenerator<NetWrite | 'gap'> {
  const { revisions = ALWAYS, isSelected } = selection;
  for await (const item of listHistory(timelines, selection, workspace)) {
    const { kind, timeline } = item;
    if (kind === 'gap' && timeline.rowsUpTo === undefined) yield 'gap';
    if (kind === 'timeline' && includes(revisions, timeline.start.revision)) {
      const earlier = timelines[timelines.indexOf(timeline) - 1];
      yield* compactedWrites(earlier, timeline, isSelected, workspace.signal);
    }
    if (kind !== 'entry') continue;
    const own = { from: item.revision, to: item.revision };
    for (const { key, record } of item.writes)
      yield { key, revisions: own, previous: item.before.getKey(key), record };
  }
}
