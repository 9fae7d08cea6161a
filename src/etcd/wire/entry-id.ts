import { decodeConfChange } from './conf-change.ts';
import { Reader, WireError, Writer } from './cursor.ts';
import { type Entry, EntryType } from './types.ts';

/**
 * The ID that the proposing member gave to an entry: no other entry of any cluster has it (etcd idutil). 0n for entries
 * without one: the first entry of a leader's term, and those that `--force-new-cluster` writes.
 *
 * Read from the first levels alone, since all requests have it at the same place: InternalRaftRequest and the v2 Request in
 * field 1, or in field 1 of the header (field 100). Bytes that are no request have none.
 */
export function entryId(entry: Pick<Entry, 'type' | 'data'>): bigint {
  try {
    return readId(entry);
  } catch (error) {
    if (error instanceof WireError) return 0n;
    throw error;
  }
}

function readId({ type, data }: Pick<Entry, 'type' | 'data'>): bigint {
  if (type !== EntryType.Normal) return decodeConfChange(data).id;
  const reader = new Reader(data);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === ID) return reader.uint64();
    if (tag === HEADER) return idOfHeader(reader.nested());
    reader.skip(tag);
  }
  return 0n;
}

const ID = 1 << 3;
const HEADER = (100 << 3) | 2;

function idOfHeader(reader: Reader): bigint {
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === ID) return reader.uint64();
    reader.skip(tag);
  }
  return 0n;
}

/** True when two entries of one index and term are the same entry. Passwords in them may have been overwritten. */
export function isSameEntry(ours: Entry, theirs: Entry): boolean {
  const id = entryId(ours);
  if (id !== 0n) return id === entryId(theirs);
  return ours.type === theirs.type && Buffer.compare(ours.data, theirs.data) === 0;
}

/** A term that no real entry has. */
export const UNKNOWN_TERM = 0;

/** A stand-in for an entry of which only index and ID are known, to be compared with others. */
export function entryOfId(index: number, id: bigint): Entry {
  const data = new Writer(16).int64Field(1, id).finish();
  return { type: EntryType.Normal, term: UNKNOWN_TERM, index, data };
}
