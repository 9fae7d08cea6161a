import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import type { SeedingProgress } from '../../../checkpoint/types.ts';
import type { KeyContent } from '../../../etcd/paging/page-cursor.ts';
import type { KeyChange } from '../planner/difference.ts';
import type { KeySave } from './key-save.ts';
import { reasonForStrays } from './save-reason.ts';

/** Their values are in memory together. */
const READS_IN_FLIGHT = 32;

export interface SaveKeysOptions {
  readonly save: Pick<KeySave, 'add' | 'keep' | 'flush'>;
  readonly progress: SeedingProgress;
  readonly filter: KeyFilter;
  /** An earlier copy of the source, if there is one. */
  readonly replicated: Pick<StateReader, 'getKey'> | undefined;
  /** Reads a key at the destination. */
  readonly read: (key: ByteString) => Promise<KeyContent | undefined>;
}

/** Adds to a comparison's save what these changes replace. The caller flushes it before it applies them. */
export async function saveKeys(
  changes: readonly KeyChange[],
  options: SaveKeysOptions,
): Promise<void> {
  const { save, progress, read } = options;
  const unread: KeyChange[] = [];
  for (const change of changes) {
    const [, , previous] = change;
    if (progress.undo && isLeftToUndo(previous, progress)) continue;
    // A comparison that is narrowed to the changed keys does not keep their values.
    if (previous?.hasWantedValue === undefined) add(change, options);
    else unread.push(change);
  }
  for (let from = 0; from < unread.length; from += READS_IN_FLIGHT) {
    const group = unread.slice(from, from + READS_IN_FLIGHT);
    await Promise.all(group.map(async ([key, op]) => add([key, op, await read(key)], options)));
    await save.flush();
  }
}

/** An undo has saved the clients' deletions, and their writes in one range of revisions. */
function isLeftToUndo(previous: KeyContent | undefined, { discarded }: SeedingProgress): boolean {
  if (previous === undefined) return true;
  if (discarded === undefined) return false;
  const { revision = 0 } = previous;
  return revision > discarded.after && revision <= (discarded.upTo ?? Number.POSITIVE_INFINITY);
}

function add(
  [key, op, previous]: KeyChange,
  { save, progress, filter, replicated }: SaveKeysOptions,
): void {
  if (progress.undo && previous !== undefined) {
    const hasValueOf = (other: { readonly value: Uint8Array } | undefined): boolean =>
      other !== undefined && Buffer.compare(other.value, previous.value) === 0;
    // Only the lease differs, which the promotion itself may have changed.
    if (op.kind === 'put' && hasValueOf(op)) return;
    if (!hasValueOf(replicated?.getKey(filter.unmap(key)))) save.keep(reasonForStrays(progress));
  }
  save.add(key, previous);
}
