import type { ByteString } from '../base/model/bytes.ts';
import type {
  Alternative,
  Applied,
  Change,
  KeyRecord,
  StateReader,
} from '../base/model/changes.ts';

/** The most keys that a member is asked for: more would not tell the readings apart any better. */
const MAX_KEYS = 16;

/** A member's records of some keys at a revision; `future` when it has not reached that revision. */
export type Observed = ReadonlyMap<ByteString, KeyRecord | undefined> | 'future';

/** The keys that an ambiguous entry changes by any of its readings; empty when it is about something else. */
export function keysToAsk({ alternatives = [] }: Applied): readonly ByteString[] {
  const keys = new Set(alternatives.flatMap(({ applied }) => [...writtenBy(applied).keys()]));
  return [...keys].slice(0, MAX_KEYS);
}

/** True when the member had our records of the keys before the entry. If not, its revisions are not ours and tell nothing. */
export function agreesBefore(observed: Observed, before: StateReader): boolean {
  if (observed === 'future') return false;
  return [...observed].every(([key, record]) => isSame(record, before.getKey(key)));
}

/**
 * Finds the reading by which a member has applied an ambiguous entry, from its records of `keysToAsk` one revision after
 * the state before. A reading that writes must have left exactly its own records. A reading that writes nothing is chosen
 * only when no writing one fits: the revision may be of a later entry. Undefined when this does not decide.
 */
export function readingOf(
  { alternatives = [] }: Applied,
  observed: Observed,
  before: StateReader,
): Alternative | undefined {
  const writing = alternatives.filter(({ applied }) => writtenBy(applied).size > 0);
  const fitting = writing.filter(({ applied }) => fits(writtenBy(applied), observed, before));
  if (fitting.length > 0) return fitting.length === 1 ? fitting[0] : undefined;
  const silent = alternatives.filter(alternative => !writing.includes(alternative));
  return silent.length === 1 ? silent[0] : undefined;
}

function fits(
  written: ReadonlyMap<ByteString, KeyRecord | undefined>,
  observed: Observed,
  before: StateReader,
): boolean {
  if (observed === 'future') return false;
  return [...observed].every(([key, record]) =>
    isSame(record, written.has(key) ? written.get(key) : before.getKey(key)),
  );
}

/** An entry's last write to each key: a record, or undefined for a delete. */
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

function isSame(a: KeyRecord | undefined, b: KeyRecord | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.modRevision === b.modRevision &&
    a.createRevision === b.createRevision &&
    a.version === b.version &&
    a.lease === b.lease &&
    Buffer.compare(a.value, b.value) === 0
  );
}
