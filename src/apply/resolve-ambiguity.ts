import type { ByteString } from '../base/model/bytes.ts';
import type {
  Alternative,
  Applied,
  Change,
  KeyRecord,
  StateReader,
} from '../base/model/changes.ts';

/*
 * An entry is ambiguous if the source's members may have applied it differently, for example
 * because they run different releases. These functions find out which reading a particular member
 * (--reference-member) followed, by comparing its keys with each reading's result.
 * AmbiguityResolver fetches the keys from the member.
 */

/**
 * The most keys to read from the reference member. More would not distinguish the readings any
 * better.
 */
const MAX_KEYS = 16;

/**
 * A member's records for some keys at a revision, or 'future' if it has not reached that revision.
 */
export type ObservedRecords = ReadonlyMap<ByteString, KeyRecord | undefined> | 'future';

/**
 * Returns the keys that an ambiguous entry changes under any reading, up to MAX_KEYS. Empty if it
 * changes no keys.
 */
export function keysToCompare({ alternatives = [] }: Applied): readonly ByteString[] {
  const keys = new Set(alternatives.flatMap(({ applied }) => [...writtenBy(applied).keys()]));
  return [...keys].slice(0, MAX_KEYS);
}

/**
 * True if the member's records, read at the revision before the entry, match the local state. If
 * not, the member diverged earlier, and its next revision says nothing about this entry.
 */
export function matchesPriorState(observed: ObservedRecords, before: StateReader): boolean {
  if (observed === 'future') return false;
  return [...observed].every(([key, record]) => isSameRecord(record, before.getKey(key)));
}

/**
 * Determines the reading under which a member applied an ambiguous entry. `observed` holds the
 * member's records for `keysToCompare` at `before.revision + 1`, the revision that the entry
 * created if it wrote anything. A reading that writes must match those records exactly. A reading
 * that writes nothing is chosen only if no other matches, since the revision may then belong to a
 * later entry. Returns undefined if the records are inconclusive.
 */
export function findMatchingReading(
  { alternatives = [] }: Applied,
  observed: ObservedRecords,
  before: StateReader,
): Alternative | undefined {
  const writing = alternatives.filter(({ applied }) => writtenBy(applied).size > 0);
  const matching = writing.filter(({ applied }) =>
    matchesWrites(writtenBy(applied), observed, before),
  );
  if (matching.length > 0) return matching.length === 1 ? matching[0] : undefined;
  const nonWriting = alternatives.filter(alternative => !writing.includes(alternative));
  return nonWriting.length === 1 ? nonWriting[0] : undefined;
}

function matchesWrites(
  written: ReadonlyMap<ByteString, KeyRecord | undefined>,
  observed: ObservedRecords,
  before: StateReader,
): boolean {
  if (observed === 'future') return false;
  return [...observed].every(([key, record]) =>
    isSameRecord(record, written.has(key) ? written.get(key) : before.getKey(key)),
  );
}

/** Returns an entry's last write to each key: a record, or undefined for a delete. */
function writtenBy({
  changes,
}: {
  readonly changes: readonly Change[];
}): ReadonlyMap<ByteString, KeyRecord | undefined> {
  const written = new Map<ByteString, KeyRecord | undefined>();
  for (const change of changes) {
    if (change.kind === 'put') written.set(change.key, change.record);
    if (change.kind === 'delete') written.set(change.key, undefined);
    if (change.kind === 'delete-keys') for (const key of change.keys) written.set(key, undefined);
  }
  return written;
}

function isSameRecord(a: KeyRecord | undefined, b: KeyRecord | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.modRevision === b.modRevision &&
    a.createRevision === b.createRevision &&
    a.version === b.version &&
    a.lease === b.lease &&
    Buffer.compare(a.value, b.value) === 0
  );
}
