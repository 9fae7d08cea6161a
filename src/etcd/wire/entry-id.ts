import { decodeConfChange } from './conf-change.ts';
import { Reader, WireError, Writer } from './cursor.ts';
import { type Entry, EntryType } from './types.ts';

/*
 * Identifies an entry by its request ID. Index and term are not enough: a source that was restored
 * from a backup reuses them for different entries, and etcd-syncer must notice that.
 */

/**
 * Returns the request ID that the proposing member assigned to an entry, which is unique across
 * clusters (etcd idutil). Returns 0n for entries without one: the first entry of a leader's term,
 * entries written by `--force-new-cluster`, and data that is not a request.
 *
 * The request itself is not decoded. In both InternalRaftRequest and the v2 Request, the ID is
 * either field 1 or field 1 of the header (field 100).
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

/**
 * True if two entries with the same index and term are the same entry. Compares request IDs rather
 * than bytes where possible, because etcd-syncer redacts passwords in the entries that it stores.
 */
export function isSameEntry(local: Entry, remote: Entry): boolean {
  const id = entryId(local);
  if (id !== 0n) return id === entryId(remote);
  return local.type === remote.type && Buffer.compare(local.data, remote.data) === 0;
}

/** A term that no real entry has. */
export const UNKNOWN_TERM = 0;

/**
 * Builds a placeholder for an entry of which only the index and request ID are known, for
 * comparison with other entries.
 */
export function placeholderEntry(index: number, id: bigint): Entry {
  const data = new Writer(16).int64Field(1, id).finish();
  return { type: EntryType.Normal, term: UNKNOWN_TERM, index, data };
}
