import { type ByteString, sliceToByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, LeaseRecord } from '../../base/model/changes.ts';
import { snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import type { Page } from '../../etcd/bbolt/page.ts';
import { decodeLease, KeyValueFields } from '../../etcd/wire/backend.ts';
import { Reader, WireError } from '../../etcd/wire/cursor.ts';
import { isTombstone, mainRevision } from './schema.ts';

/** A row of the `key` bucket: one write to one key. */
export interface SnapshotRow {
  readonly key: ByteString;
  /** The main revision. */
  readonly revision: number;
  /** undefined for a tombstone. See `copyOf`. */
  readonly record: KeyRecord | undefined;
}

/** @param lease 0n if the row has none */
export type RowFilter = (key: ByteString, lease: bigint, revision: number) => boolean;

/**
 * Decodes a row. Returns undefined if the filter rejects it, and for the empty row that `snapshot
 * restore --bump-revision` adds to raise the revision (etcdutl unsafeBumpBucketsRevision). Throws
 * SNAPSHOT_DAMAGED.
 */
export function decodeRow(
  file: string,
  leaf: Page,
  index: number,
  filter?: RowFilter,
): SnapshotRow | undefined {
  const row = readRow(file, leaf, index);
  if (row === undefined) return undefined;
  const { bytes } = leaf;
  const { keyStart, keyEnd, createRevision, modRevision, version, lease } = row;
  const key = sliceToByteString(bytes, keyStart, keyEnd);
  const revision = mainRevision(bytes, leaf.keyStart(index), leaf.keySize(index));
  if (filter?.(key, lease, revision) === false) return undefined;
  if (isTombstone(leaf.keySize(index))) return { key, revision, record: undefined };
  const value = bytes.subarray(row.valueStart, row.valueEnd);
  return { key, revision, record: { createRevision, modRevision, version, lease, value } };
}

/** A row's value is a view, which keeps many pages of the file in memory. */
export function copyOf({ key, revision, record }: SnapshotRow): SnapshotRow {
  return { key, revision, record: record && { ...record, value: Buffer.from(record.value) } };
}

/** Validates a row like `decodeRow`, but returns only its kind. */
export function checkRow(file: string, leaf: Page, index: number): 'put' | 'tombstone' | undefined {
  if (readRow(file, leaf, index) === undefined) return undefined;
  return isTombstone(leaf.keySize(index)) ? 'tombstone' : 'put';
}

/** Reused for every row, because there are many and most are only validated. */
const fields = new KeyValueFields();

/**
 * Returns the validated fields of a row, which are valid until the next call. Returns undefined and
 * throws in the same cases as `decodeRow`.
 */
export function readRow(file: string, leaf: Page, index: number): KeyValueFields | undefined {
  const { bytes } = leaf;
  const start = leaf.keyStart(index);
  const length = leaf.keySize(index);
  const main = mainRevision(bytes, start, length);
  if (main < 0 || leaf.isBucket(index)) {
    throw snapshotDamaged(file, leaf.id, `the key of row ${index} is not a revision`);
  }
  const from = start + length;
  const to = from + leaf.valueSize(index);
  const isPut = !isTombstone(length);
  if (from === to && isPut) return undefined;
  try {
    fields.read(new Reader(bytes, from, to));
  } catch (error) {
    throw malformed(file, leaf, index, error);
  }
  if (fields.keyStart === fields.keyEnd) {
    throw snapshotDamaged(file, leaf.id, `row ${index} has an empty key`);
  }
  const problem = isPut ? validatePut(fields, main) : undefined;
  if (problem !== undefined) {
    throw snapshotDamaged(file, leaf.id, `row ${index} (revision ${main}): ${problem}`);
  }
  return fields;
}

function validatePut(
  { createRevision, modRevision, version }: KeyValueFields,
  main: number,
): string | undefined {
  if (modRevision !== main) return `its mod revision is ${modRevision}`;
  if (createRevision < 1 || createRevision > modRevision)
    return `invalid create revision ${createRevision}`;
  if (version < 1) return `invalid version ${version}`;
  return undefined;
}

/** Decodes a row of the `lease` bucket. Throws SNAPSHOT_DAMAGED. */
export function decodeLeaseRow(
  file: string,
  leaf: Page,
  index: number,
): readonly [bigint, LeaseRecord] {
  const key = leaf.key(index);
  if (key.length !== 8 || leaf.isBucket(index)) {
    throw snapshotDamaged(file, leaf.id, `the key of lease ${index} is not a lease ID`);
  }
  const { id, ttl, remainingTtl } = decodeElement(
    file,
    leaf,
    index,
    leaf.value(index),
    decodeLease,
  );
  if (id !== key.readBigInt64BE(0)) {
    throw snapshotDamaged(file, leaf.id, `the ID of lease ${index} does not match its key`);
  }
  return [id, { ttl, remainingTtl }];
}

/** Decodes the bytes of a bucket element. Throws SNAPSHOT_DAMAGED. */
export function decodeElement<T>(
  file: string,
  leaf: { readonly id: number },
  index: number,
  bytes: Uint8Array,
  decode: (reader: Reader) => T,
): T {
  try {
    return decode(new Reader(bytes));
  } catch (error) {
    throw malformed(file, leaf, index, error);
  }
}

/** Turns a WireError into SNAPSHOT_DAMAGED; other errors are returned unchanged. */
function malformed(
  file: string,
  leaf: { readonly id: number },
  index: number,
  error: unknown,
): unknown {
  if (!(error instanceof WireError)) return error;
  return snapshotDamaged(file, leaf.id, `element ${index}: ${error.message}`);
}
