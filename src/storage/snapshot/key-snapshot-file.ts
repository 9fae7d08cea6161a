import { readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import { sliceToByteString } from '../../base/model/bytes.ts';
import type { AuthState, LeaseRecord } from '../../base/model/changes.ts';
import { NEW_MEMBERSHIP } from '../../base/model/membership.ts';
import { writeAll } from '../../base/util/files.ts';
import { readFailed, snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import { decodeLease, KeyValueFields } from '../../etcd/wire/backend.ts';
import { encodeLease } from '../../etcd/wire/backend-encode.ts';
import { Reader, WireError, Writer } from '../../etcd/wire/cursor.ts';
import { decodeAuth, encodeAuth } from '../state/meta-codec.ts';
import { checkPosition } from './load-state.ts';
import type { RowLocation } from './location-sort.ts';
import type { PendingSnapshot } from './pending-snapshots.ts';
import type { SnapshotRow } from './rows.ts';
import type { KeySnapshot } from './snapshot-file.ts';
import { SnapshotFile } from './snapshot-file.ts';
import type { RowFile } from './sorted-rows.ts';

/*
 * The snapshot format for sources that send no database file. Keys are written sequentially, in the
 * order received.
 *
 *   file     8 bytes of magic, records, u48 offset of the first record after the rows
 *   record   u32 CRC-32 of the rest of the record, u32 payload length, u8 type, payload
 *
 * Integers are big-endian. The record types are:
 *
 *   1 rows    protobuf fields: 1 = a KeyValue that was put, 2 = a KeyValue that was deleted
 *   2 leases  protobuf field 1 = a Lease { ID, TTL }
 *   3 end     JSON: revision, compacted revision, users and roles
 *
 * A later row for a key replaces an earlier one.
 */
const MAGIC = Buffer.from('ESPICT\x01\n', 'latin1');
const HEADER_BYTES = 9;
const OFFSET_BYTES = 6;
const Type = { Rows: 1, Leases: 2, End: 3 } as const;
/** A record is flushed once it reaches this size. */
const RECORD_BYTES = 256 * 1024;
const PUT_TAG = 0x0a;
const DELETE_TAG = 0x12;

interface KeySnapshotEnd {
  readonly revision: number;
  /** -1 if never compacted, or unknown. */
  readonly compactRevision: number;
  readonly auth: AuthState;
}

/** Writes a key snapshot sequentially, holding at most one record in memory. */
export class KeySnapshotWriter {
  readonly #handle: FileHandle;
  readonly #writer = new Writer(2 * RECORD_BYTES);
  #bytes = 0;
  #rows = 0;

  /** @param handle an empty file */
  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  /** The number of rows added so far. */
  get rows(): number {
    return this.#rows;
  }

  /** @param row an encoded KeyValue */
  async add(row: Uint8Array, isPut = true): Promise<void> {
    this.#writer.bytesField(isPut ? 1 : 2, row);
    this.#rows += 1;
    if (this.#writer.length >= RECORD_BYTES) await this.#flush(Type.Rows);
  }

  /** Writes the leases and the end record after the rows, and syncs the file. */
  async end(leases: Iterable<readonly [bigint, number]>, end: KeySnapshotEnd): Promise<void> {
    await this.#flush(Type.Rows);
    const leasesOffset = this.#bytes;
    for (const [id, ttl] of leases) {
      this.#writer.bytesField(1, encodeLease(id, ttl));
      if (this.#writer.length >= RECORD_BYTES) await this.#flush(Type.Leases);
    }
    await this.#flush(Type.Leases);
    const { revision, compactRevision, auth } = end;
    const text = JSON.stringify({ revision, compactRevision, auth: encodeAuth(auth) });
    this.#writer.raw(Buffer.from(text));
    await this.#flush(Type.End);
    const trailer = Buffer.alloc(OFFSET_BYTES);
    trailer.writeUIntBE(leasesOffset, 0, OFFSET_BYTES);
    await writeAll(this.#handle, [trailer], this.#bytes);
    await this.#handle.sync();
  }

  async #flush(type: number): Promise<void> {
    const payload = this.#writer.finish();
    this.#writer.reset();
    if (this.#bytes === 0) {
      await writeAll(this.#handle, [MAGIC], 0);
      this.#bytes = MAGIC.length;
    }
    if (payload.length === 0) return;
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32BE(payload.length, 4);
    header.writeUInt8(type, 8);
    header.writeUInt32BE(crc32(payload, crc32(header.subarray(4))), 0);
    await writeAll(this.#handle, [header, payload], this.#bytes);
    this.#bytes += HEADER_BYTES + payload.length;
  }
}

interface KeySnapshotRecord {
  readonly type: number;
  readonly payload: Buffer;
  readonly next: number;
}

/**
 * Reads a file written by `KeySnapshotWriter`. All methods may throw SNAPSHOT_DAMAGED or
 * SNAPSHOT_READ.
 */
export class KeySnapshotFile implements KeySnapshot, RowFile {
  readonly path: string;
  readonly meta: KeySnapshot['meta'];
  readonly #handle: FileHandle;
  readonly #leasesOffset: number;

  private constructor(
    path: string,
    handle: FileHandle,
    leasesOffset: number,
    meta: KeySnapshot['meta'],
  ) {
    this.path = path;
    this.#handle = handle;
    this.#leasesOffset = leasesOffset;
    this.meta = meta;
  }

  static async open(path: string): Promise<KeySnapshotFile> {
    let handle: FileHandle;
    try {
      handle = await open(path, 'r');
    } catch (error) {
      throw readFailed(path, error);
    }
    try {
      const { size } = await handle.stat();
      const leasesOffset = (
        await readAt(path, handle, size - OFFSET_BYTES, OFFSET_BYTES)
      ).readUIntBE(0, 6);
      let record = await recordAt(path, handle, leasesOffset);
      while (record.type === Type.Leases) record = await recordAt(path, handle, record.next);
      if (record.type !== Type.End)
        throw snapshotDamaged(path, undefined, 'the end record is missing');
      const end = JSON.parse(record.payload.toString('utf8')) as KeySnapshotEnd & { auth: string };
      const auth = decodeAuth(end.auth) ?? NEW_AUTH_STATE;
      const { revision, compactRevision } = end;
      const meta = {
        bytes: size,
        revision,
        compactRevision,
        auth,
        alarms: [],
        membership: NEW_MEMBERSHIP,
      };
      return new KeySnapshotFile(path, handle, leasesOffset, meta);
    } catch (error) {
      await handle.close();
      throw readFailed(path, error);
    }
  }

  async *leases(): AsyncGenerator<readonly (readonly [bigint, LeaseRecord])[]> {
    for await (const { payload } of this.#records(this.#leasesOffset, Type.Leases)) {
      const batch: (readonly [bigint, LeaseRecord])[] = [];
      const reader = new Reader(payload);
      while (!reader.done) {
        reader.tag();
        const { id, ttl } = decodeLease(reader.nested());
        batch.push([id, { ttl, remainingTtl: 0 }]);
      }
      yield batch;
    }
  }

  async *rows(): AsyncGenerator<readonly SnapshotRow[]> {
    for await (const { payload } of this.#records(MAGIC.length, Type.Rows))
      yield this.#mapRows(payload, isPut => rowOf(payload, isPut));
  }

  async *locations(): AsyncGenerator<readonly RowLocation[]> {
    for await (const { payload, next } of this.#records(MAGIC.length, Type.Rows)) {
      yield this.#mapRows(payload, (isPut, start, end) => ({
        key: sliceToByteString(payload, fields.keyStart, fields.keyEnd),
        offset: next - payload.length + start,
        size: isPut ? end - start : 0,
      }));
    }
  }

  readInto(target: Buffer, offset: number): number {
    return readSync(this.#handle.fd, target, 0, target.length, offset);
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Yields consecutive records of one type. */
  async *#records(from: number, type: number): AsyncGenerator<KeySnapshotRecord> {
    for (let at = from; at < this.#leasesOffset || type === Type.Leases;) {
      const record = await recordAt(this.path, this.#handle, at);
      if (record.type !== type) return;
      yield record;
      at = record.next;
    }
  }

  /** Calls `map` with each row's bounds in the payload, while `fields` holds that row. */
  #mapRows<T>(payload: Buffer, map: (isPut: boolean, start: number, end: number) => T): T[] {
    const rows: T[] = [];
    const reader = new Reader(payload);
    try {
      while (!reader.done) {
        const tag = reader.tag();
        const row = reader.nested();
        const start = row.pos;
        fields.read(row);
        if (tag !== PUT_TAG && tag !== DELETE_TAG)
          throw new WireError('expected a row', reader.pos);
        rows.push(map(tag === PUT_TAG, start, row.end));
      }
    } catch (error) {
      if (error instanceof WireError) throw snapshotDamaged(this.path, undefined, error.message);
      throw error;
    }
    return rows;
  }
}

/** Reused for every row. */
const fields = new KeyValueFields();

function rowOf(payload: Buffer, isPut: boolean): SnapshotRow {
  const { keyStart, keyEnd, createRevision, modRevision, version, lease } = fields;
  const key = sliceToByteString(payload, keyStart, keyEnd);
  if (!isPut) return { key, revision: modRevision, record: undefined };
  const value = payload.subarray(fields.valueStart, fields.valueEnd);
  return {
    key,
    revision: modRevision,
    record: { createRevision, modRevision, version, lease, value },
  };
}

async function recordAt(path: string, handle: FileHandle, at: number): Promise<KeySnapshotRecord> {
  const header = await readAt(path, handle, at, HEADER_BYTES);
  const payload = await readAt(path, handle, at + HEADER_BYTES, header.readUInt32BE(4));
  if (crc32(payload, crc32(header.subarray(4))) !== header.readUInt32BE(0)) {
    throw snapshotDamaged(path, undefined, `checksum mismatch in the record at byte ${at}`);
  }
  return { type: header.readUInt8(8), payload, next: at + HEADER_BYTES + payload.length };
}

async function readAt(
  path: string,
  handle: FileHandle,
  at: number,
  length: number,
): Promise<Buffer> {
  if (at < 0 || length > 2 ** 31)
    throw snapshotDamaged(path, undefined, `invalid record offset or length at byte ${at}`);
  const buffer = Buffer.allocUnsafe(length);
  const { bytesRead } = await handle.read(buffer, 0, length, at);
  if (bytesRead < length)
    throw snapshotDamaged(path, undefined, `unexpected end of file at byte ${at + bytesRead}`);
  return buffer;
}

/**
 * Opens a received snapshot that is waiting to be loaded, in this format or as an etcd database.
 * The whole file was verified when it was received. Throws SNAPSHOT_FOREIGN if it does not match
 * its recorded position.
 */
export async function openKeySnapshot({
  file,
  position,
}: PendingSnapshot): Promise<KeySnapshot & RowFile> {
  if (await isKeySnapshotFile(file)) return await KeySnapshotFile.open(file);
  const snapshot = await SnapshotFile.open(file, 'known');
  try {
    // The positions of a watch source are revisions, which have no term.
    const isFromWatch = position.term === 0 && position.index === snapshot.meta.revision;
    if (!isFromWatch) checkPosition(snapshot, position);
  } catch (error) {
    await snapshot.close();
    throw error;
  }
  return snapshot;
}

async function isKeySnapshotFile(path: string): Promise<boolean> {
  try {
    await using handle = await open(path, 'r');
    const magic = Buffer.alloc(MAGIC.length);
    await handle.read(magic, 0, magic.length, 0);
    return magic.equals(MAGIC);
  } catch (error) {
    throw readFailed(path, error);
  }
}
