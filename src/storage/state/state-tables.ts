import { type ByteString, int64ToByteString } from '../../base/model/bytes.ts';
import type { KeyHead, KeyRecord, LeaseRecord, StateReader } from '../../base/model/changes.ts';
import { liveKeysAmong, liveKeysIn } from '../../base/model/live-keys.ts';
import type { OrderedTable } from './ordered-table.ts';
import type { UnderlyingTable } from './overlay-table.ts';
import { decodeKeyHead, decodeKeyRecord, decodeLeaseRecord } from './record-codec.ts';
import type { Meta, Store } from './store.ts';

/**
 * The three large tables of the state, with decoded values. `attachment` has one empty row per
 * lease ID and attached key, like the map in etcd's lessor.
 */
export interface Tables {
  readonly key: UnderlyingTable<KeyRecord, KeyHead>;
  readonly lease: UnderlyingTable<LeaseRecord>;
  readonly attachment: UnderlyingTable<true>;
}

const NO_KEY = '' as ByteString;

/**
 * Returns decoding views of a store's tables. Each read calls `current`, so the store can be
 * swapped.
 */
export function storeTables(current: () => Store): Tables {
  return {
    key: decodingTable(() => current().key, decodeKeyRecord, decodeKeyHead),
    lease: decodingTable(() => current().lease, decodeLeaseRecord, decodeLeaseRecord),
    attachment: decodingTable(
      () => current().attachment,
      () => true as const,
      () => true as const,
    ),
  };
}

/** Returns a reader for a fixed store. */
export function storeReader(store: Store): TableReader {
  return new TableReader(
    storeTables(() => store),
    () => store.meta,
  );
}

function decodingTable<Value, Head>(
  table: () => OrderedTable,
  decode: (bytes: Buffer) => Value,
  decodeHead: (bytes: Buffer) => Head,
): UnderlyingTable<Value, Head> {
  return {
    head: key => table().peek(key, decodeHead),
    get: key => {
      const bytes = table().get(key);
      return bytes === undefined ? undefined : decode(bytes);
    },
    *scan(start, end) {
      for (const [key, bytes] of table().scan(start, end)) yield [key, decode(bytes)];
    },
  };
}

export function leaseKey(id: bigint): ByteString {
  return int64ToByteString(id);
}

export function attachmentKey(id: bigint, key: ByteString): ByteString {
  return (int64ToByteString(id) + key) as ByteString;
}

/** Extracts the etcd key from the key of an attachment row. */
export function attachedKey(attachment: ByteString): ByteString {
  return attachment.slice(8) as ByteString;
}

/** A `StateReader` over a set of tables and their metadata. */
export class TableReader implements StateReader {
  readonly #tables: Tables;
  readonly #meta: () => Meta;

  constructor(tables: Tables, meta: () => Meta) {
    this.#tables = tables;
    this.#meta = meta;
  }

  get revision(): number {
    return this.#meta().revision;
  }

  get compactRevision(): number {
    return this.#meta().compactRevision;
  }

  get auth(): Meta['auth'] {
    return this.#meta().auth;
  }

  get alarms(): Meta['alarms'] {
    return this.#meta().alarms;
  }

  get membership(): Meta['membership'] {
    return this.#meta().membership;
  }

  getKey(key: ByteString): KeyRecord | undefined {
    return this.#tables.key.get(key);
  }

  getKeyHead(key: ByteString): KeyHead | undefined {
    return this.#tables.key.head(key);
  }

  scanKeys(
    start: ByteString,
    end: ByteString | undefined,
  ): Iterable<readonly [ByteString, KeyRecord]> {
    return this.#tables.key.scan(start, end);
  }

  liveKeys(start: ByteString, end: ByteString | undefined): readonly ByteString[] {
    return [...liveKeysIn(this, start, end)];
  }

  getLease(id: bigint): LeaseRecord | undefined {
    return this.#tables.lease.get(leaseKey(id));
  }

  isAttached(id: bigint, key: ByteString): boolean {
    return this.#tables.attachment.head(attachmentKey(id, key)) !== undefined;
  }

  /** @param from the key to start at. Defaults to the first. */
  *scanAttachments(id: bigint, from: ByteString = NO_KEY): Generator<ByteString> {
    const start = attachmentKey(id, from);
    // IDs sort as unsigned bytes, so -1 is the last one.
    const end = id === -1n ? undefined : leaseKey(BigInt.asIntN(64, id + 1n));
    for (const [row] of this.#tables.attachment.scan(start, end)) yield attachedKey(row);
  }

  liveKeysOf(id: bigint): readonly ByteString[] {
    return [...liveKeysAmong(this, this.scanAttachments(id))];
  }

  /** Yields all leases, in the byte order of their IDs. */
  *leases(): Generator<readonly [bigint, LeaseRecord]> {
    for (const [key, record] of this.#tables.lease.scan(NO_KEY, undefined)) {
      yield [Buffer.from(key, 'latin1').readBigInt64BE(0), record];
    }
  }
}
