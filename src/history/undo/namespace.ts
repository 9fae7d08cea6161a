import { SyncerError } from '../../base/errors/errors.ts';
import { isTerminating, namespaceKey } from '../kubernetes.ts';
import { listHistory } from '../list.ts';
import type { Timeline } from '../replay/timeline.ts';
import type { Workspace } from '../replay/workspace.ts';
import { ALWAYS, type Interval, includes, type KeyTest, type Selection } from '../selection.ts';
import { compactedWrites, type NetWrite } from './compacted-writes.ts';

/** An end is undefined if it is not among the writes that were read. */
type Deletion = Readonly<Record<keyof Interval, number | undefined>>;

/**
 * Returns the revisions of the last deletion of a Kubernetes namespace that ends in the selection:
 * from the write that marked it as terminating to the delete of its key. Returns undefined if there
 * is none, and throws HISTORY_RANGE if Kubernetes would delete the restored objects again.
 */
export async function findDeletion(
  timelines: readonly Timeline[],
  name: string,
  selection: Selection,
  workspace: Workspace,
): Promise<Interval | undefined> {
  const search = (within: Selection): Promise<Deletion | undefined> =>
    lastDeletion(name, writesTo(name, timelines, within, workspace));
  const found = await search(selection);
  if (found === undefined) return undefined;
  const { to } = found;
  if (to === undefined) {
    if ((await search({}))?.to !== undefined) return undefined;
    const text = `the namespace ${name} is still terminating. Wait until it is gone, or its objects are deleted again`;
    throw new SyncerError('HISTORY_RANGE', text);
  }
  const from = found.from ?? (await search({ revisions: { ...ALWAYS, to } }))?.from;
  if (from !== undefined) return { from, to };
  const key = namespaceKey(name);
  if (selection.isSelected?.(key) === false) return undefined;
  const text = `the namespace ${name} began to terminate before the first revision that was read, so it would come back as terminating. To restore the objects that were deleted since, run \`kubectl create namespace ${name}\`, and repeat this command with --exclude=${key}. A member's WAL may have the whole deletion: see --from-wal`;
  throw new SyncerError('HISTORY_RANGE', text);
}

async function lastDeletion(
  name: string,
  writes: AsyncIterable<NetWrite | 'gap'>,
): Promise<Deletion | undefined> {
  let found: Deletion | undefined;
  let from: number | undefined;
  for await (const write of writes) {
    if (write === 'gap') {
      from = undefined;
      continue;
    }
    const { revision, previous, record } = write;
    const wasTerminating = previous && isTerminating(previous.value);
    if (record === undefined && wasTerminating === undefined) {
      const text = `the namespace ${name} cannot be read, perhaps because it is encrypted: find its deletion with \`etcd-syncer history --namespace=${name}\`, and pass --revisions and --match instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    // A namespace that was put back as terminating continues the deletion before it.
    if (wasTerminating === false) from = revision;
    if (record === undefined) found = { from, to: revision };
    else if (isTerminating(record.value)) found = { from, to: undefined };
  }
  return found;
}

/** Yields the writes to a namespace's own key, and 'gap' where some may be missing. */
async function* writesTo(
  name: string,
  timelines: readonly Timeline[],
  { revisions, times }: Selection,
  workspace: Workspace,
): AsyncGenerator<NetWrite | 'gap'> {
  const key = namespaceKey(name);
  const isSelected: KeyTest = each => each === key;
  for await (const item of listHistory(timelines, { revisions, times, isSelected }, workspace)) {
    const { kind, timeline } = item;
    if (kind === 'gap' && timeline.rowsUpTo === undefined) yield 'gap';
    if (kind === 'timeline' && includes(revisions ?? ALWAYS, timeline.start.revision)) {
      const earlier = timelines[timelines.indexOf(timeline) - 1];
      yield* compactedWrites(earlier, timeline, isSelected, workspace.signal);
    }
    if (kind !== 'entry') continue;
    for (const { record } of item.writes)
      yield { key, revision: item.revision, previous: item.before.getKey(key), record };
  }
}
