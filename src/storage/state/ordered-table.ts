import type { Database } from 'lmdb';
import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';

/**
 * The longest key that is stored directly; lmdb's limit is 1978 bytes. Longer keys with the same
 * first PLAIN_KEY_BYTES bytes form a group, which is stored as one record under those bytes plus a
 * zero byte. That record sorts right after the exact prefix and before every later key without the
 * prefix. Suffixes are sorted within a group, so key order is preserved.
 */
const PLAIN_KEY_BYTES = 1_900;

type GroupEntry = readonly [suffix: ByteString, value: Buffer];

/**
 * An lmdb key encoder that works directly on byte strings, which saves a Buffer for every read and
 * write.
 */
export const BYTE_STRING_KEYS = {
  writeKey(key: ByteString, target: Buffer, start: number): number {
    const { length } = key;
    // Beyond a few dozen bytes, the native call is faster than the loop.
    if (length > 64) return start + target.write(key, start, length, 'latin1');
    for (let i = 0; i < length; i += 1) target[start + i] = key.charCodeAt(i);
    return start + length;
  },
  readKey(source: Buffer, start: number, end: number): ByteString {
    return source.toString('latin1', start, end) as ByteString;
  },
};

/**
 * An ordered table with byte-string keys of any length, on top of an lmdb database opened with
 * BYTE_STRING_KEYS.
 */
export class OrderedTable {
  #db: Database<Buffer, ByteString>;

  constructor(db: Database<Buffer, ByteString>) {
    this.#db = db;
  }

  /** Replaces the database handle after the file has been reopened. */
  setDatabase(db: Database<Buffer, ByteString>): void {
    this.#db = db;
  }

  /** The approximate number of keys. A group of long keys counts as one. */
  get count(): number {
    return (this.#db.getStats() as { entryCount: number }).entryCount;
  }

  get(key: ByteString): Buffer | undefined {
    if (key.length <= PLAIN_KEY_BYTES) return this.#db.get(toKey(key));
    const suffix = key.slice(PLAIN_KEY_BYTES) as ByteString;
    return this.#readGroup(key).find(([other]) => other === suffix)?.[1];
  }

  /**
   * Passes the key's value to `read` without copying it, and returns the result. The bytes are
   * valid only until the next read of any table.
   */
  peek<T>(key: ByteString, read: (bytes: Buffer) => T): T | undefined {
    const bytes =
      key.length <= PLAIN_KEY_BYTES ? this.#db.getBinaryFast(toKey(key)) : this.get(key);
    if (bytes === undefined) return undefined;
    if (Buffer.isBuffer(bytes)) return read(bytes);
    // lmdb returns a value of more than 16 MiB as a plain view of its file, not as a Buffer.
    const { buffer, byteOffset, byteLength } = bytes as Uint8Array<ArrayBuffer>;
    return read(Buffer.from(buffer, byteOffset, byteLength));
  }

  /** Must be called inside a transaction. The bytes are copied. */
  put(key: ByteString, value: Buffer): void {
    if (key.length <= PLAIN_KEY_BYTES) {
      this.#db.putSync(toKey(key), value);
      return;
    }
    const suffix = key.slice(PLAIN_KEY_BYTES) as ByteString;
    const others = this.#readGroup(key).filter(([other]) => other !== suffix);
    const entries: GroupEntry[] = [...others, [suffix, value]];
    entries.sort(([a], [b]) => (a < b ? -1 : 1));
    this.#db.putSync(groupKey(key), encodeGroup(entries));
  }

  /** Like `put`, for a key above all others. It fills each page, which `put` would split in half. */
  append(key: ByteString, value: Buffer): void {
    if (key.length <= PLAIN_KEY_BYTES) this.#db.putSync(toKey(key), value, { append: true });
    else this.put(key, value);
  }

  /** Must be called inside a transaction. */
  remove(key: ByteString): void {
    if (key.length <= PLAIN_KEY_BYTES) {
      this.#db.removeSync(toKey(key));
      return;
    }
    const suffix = key.slice(PLAIN_KEY_BYTES) as ByteString;
    const entries = this.#readGroup(key).filter(([other]) => other !== suffix);
    if (entries.length === 0) this.#db.removeSync(groupKey(key));
    else this.#db.putSync(groupKey(key), encodeGroup(entries));
  }

  /**
   * Yields the records in [start, end) in ascending order, from a consistent view. An undefined
   * `end` means no upper bound.
   */
  *scan(start: ByteString, end: ByteString | undefined): Generator<readonly [ByteString, Buffer]> {
    // If `start` is inside a group, begin at the group's record.
    const first = start.length > PLAIN_KEY_BYTES ? groupKey(start) : toKey(start);
    for (const { key, value } of this.#db.getRange({ start: first })) {
      if (key.length <= PLAIN_KEY_BYTES) {
        if (end !== undefined && key >= end) return;
        yield [key, value];
        continue;
      }
      const prefix = key.slice(0, PLAIN_KEY_BYTES);
      if (end !== undefined && prefix >= end) return;
      for (const [suffix, entryValue] of decodeGroup(value)) {
        const fullKey = (prefix + suffix) as ByteString;
        if (fullKey < start) continue;
        if (end !== undefined && fullKey >= end) return;
        yield [fullKey, entryValue];
      }
    }
  }

  #readGroup(key: ByteString): GroupEntry[] {
    const record = this.#db.get(groupKey(key));
    return record === undefined ? [] : decodeGroup(record);
  }
}

/** lmdb rejects an empty key. etcd keys are never empty, but a range may start at the empty key. */
const LOWEST_KEY = '\0' as ByteString;

function toKey(key: ByteString): ByteString {
  return key === '' ? LOWEST_KEY : key;
}

function groupKey(key: ByteString): ByteString {
  return `${key.slice(0, PLAIN_KEY_BYTES)}\0` as ByteString;
}

function encodeGroup(entries: readonly GroupEntry[]): Buffer {
  const parts: Buffer[] = [];
  for (const [suffix, value] of entries) {
    const lengths = Buffer.allocUnsafe(8);
    lengths.writeUInt32BE(suffix.length, 0);
    lengths.writeUInt32BE(value.length, 4);
    parts.push(lengths, Buffer.from(suffix, 'latin1'), value);
  }
  return Buffer.concat(parts);
}

function decodeGroup(record: Buffer): GroupEntry[] {
  const entries: GroupEntry[] = [];
  for (let at = 0; at < record.length;) {
    if (at + 8 > record.length) throw damaged();
    const suffixEnd = at + 8 + record.readUInt32BE(at);
    const end = suffixEnd + record.readUInt32BE(at + 4);
    if (end > record.length) throw damaged();
    const suffix = record.toString('latin1', at + 8, suffixEnd) as ByteString;
    entries.push([suffix, record.subarray(suffixEnd, end)]);
    at = end;
  }
  return entries;
}

function damaged(): SyncerError {
  return new SyncerError('STATE_DAMAGED', 'a record of long keys is truncated');
}
