import type { SourceEntry } from '../base/model/position.ts';
import { entryId } from '../etcd/wire/entry-id.ts';
import type { Checkpoint, KnownEntry } from './types.ts';

/*
 * A restored source reuses indexes, terms and revisions. The checkpoint therefore identifies a recent
 * entry by its contents, in `known`, for an instance whose own log ends before the checkpoint. Pure.
 */

/** False for an entry that only reports the source's progress. */
export function hasContents(entry: SourceEntry): boolean {
  return entry.data.length > 0 || 'digest' in entry;
}

/** Returns undefined for an entry that nothing identifies. */
export function identify(entry: SourceEntry): KnownEntry | undefined {
  const id = entry.digest ?? entryId(entry);
  return id === 0n ? undefined : { index: entry.index, id };
}

/**
 * Returns true if the destination has received something else than this entry.
 *
 * @param previous the index of the entry before it. A watch skips the revisions without events.
 */
export function contradicts(entry: SourceEntry, previous: number, checkpoint: Checkpoint): boolean {
  const { index, term, known } = checkpoint;
  // A checkpoint created from a 3.4 snapshot file has no term.
  if (entry.index === index && term !== 0 && term !== entry.term) return true;
  if (known === undefined || known.id === 0n) return false;
  if (known.index <= previous || entry.index < known.index) return false;
  return entry.index !== known.index || identify(entry)?.id !== known.id;
}

/** Returns true if the destination has passed this revision of a watch without a write. */
export function wasQuietAt(entry: SourceEntry, { source, known, index }: Checkpoint): boolean {
  const isAfterLastEvents =
    known !== undefined && known.index < entry.index && entry.index <= index;
  return source === 'watch' && isAfterLastEvents && 'digest' in entry;
}
