import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { namespaceKey } from '../kubernetes.ts';
import { ALWAYS, type Interval, type Selection } from '../selection.ts';
import { type DeletionSearch, type DeletionStep, deletionSteps, isMarked } from './deletions.ts';

/**
 * Returns the revisions of the last deletion of a Kubernetes namespace that ends in the selection:
 * from the write that marked it as terminating to the delete of its key. Returns undefined if there
 * is none, and throws if Kubernetes would delete the restored objects again.
 */
export async function findDeletion(
  search: DeletionSearch,
  root: ByteString,
  name: string,
  selection: Selection,
): Promise<Interval | undefined> {
  const key = namespaceKey(root, name);
  const lastStep = async ({ revisions, times }: Selection): Promise<DeletionStep | undefined> => {
    let last: DeletionStep | undefined;
    const within = { revisions, times, isSelected: (each: string) => each === key };
    for await (const step of deletionSteps(search, within)) last = step;
    return last;
  };
  const found = await lastStep(selection);
  if (found === undefined) return undefined;
  if (found.record !== undefined) {
    if ((await lastStep({}))?.record === undefined) return undefined;
    const text = `the namespace ${name} is still terminating. Wait until it is gone, or its objects are deleted again`;
    throw new SyncerError('HISTORY_RANGE', text);
  }
  const { to } = found.revisions;
  const first = found.first ?? (await lastStep({ revisions: { ...ALWAYS, to } }))?.first;
  if (first !== undefined) return { from: first.revisions.from, to };
  if (selection.isSelected?.(key) === false) return undefined;
  if (found.previous && isMarked(key, found.previous, search.deletionBegan) === undefined) {
    const text = `the namespace ${name} is encrypted, so the start of its deletion cannot be read. List its writes with \`etcd-syncer history --namespace=${name}\`. The deletion began with the put of ${key} that precedes the deletes of its objects: pass that revision as --deletion-began`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const text = `the namespace ${name} began to terminate before the first revision that was read, so it would come back as terminating. To restore the objects that were deleted since, run \`kubectl create namespace ${name}\`, and repeat this command with --exclude=${key}. A member's WAL may have the whole deletion: see --from-wal`;
  throw new SyncerError('HISTORY_RANGE', text);
}
