import { createHash } from 'node:crypto';
import { type ByteString, fromByteString } from '../base/model/bytes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { rowsIn } from './entry-codec.ts';
import { fieldsOf, keyOf, readRangePage } from './messages.ts';

/**
 * A key as the source had it at one revision. The same read must give the same result until that
 * revision is compacted, so a different result shows that the source was restored from a backup.
 */
export interface HistoryFingerprint {
  readonly key: ByteString;
  readonly revision: number;
  /** SHA-256 of the key's revisions, version and value. */
  readonly hash: string;
}

/**
 * Returns the fingerprint of a revision's last put that the same revision does not delete, if there
 * is one.
 */
export function fingerprintOfEvents(
  revision: number,
  events: Uint8Array,
): HistoryFingerprint | undefined {
  const deleted = new Set<ByteString>();
  for (const { bytes, isPut } of [...rowsIn(events)].reverse()) {
    if (!isPut) deleted.add(keyOf(bytes));
    else if (!deleted.has(keyOf(bytes))) return fingerprintOfRow(revision, bytes);
  }
  return undefined;
}

/** Hashes the last event of a revision's highest key, because several watches deliver theirs in any order. */
export function digestOfEvents(events: Uint8Array): bigint {
  let last = { key: '', bytes: events.subarray(0, 0) };
  for (const { bytes } of rowsIn(events)) {
    const key = keyOf(bytes);
    if (key >= last.key) last = { key, bytes };
  }
  const hash = createHash('sha256').update(last.key).update(hashOf(last.bytes));
  return hash.digest().readBigUInt64BE();
}

/** @param row an encoded KeyValue, as the source had it at `revision` */
export function fingerprintOfRow(revision: number, row: Uint8Array): HistoryFingerprint {
  return { key: keyOf(row), revision, hash: hashOf(row) };
}

/**
 * Returns a description of the mismatch if the source no longer matches a fingerprint. After a
 * restore and new writes, the same revisions hold different keys. Returns undefined if it matches,
 * or if the revision is compacted.
 */
export async function findFingerprintMismatch(
  client: Pick<EtcdClient, 'rangeBytes'>,
  fingerprint: HistoryFingerprint,
): Promise<string | undefined> {
  if (await matchesOrIsCompacted(client, fingerprint)) return undefined;
  return `the primary's data at revision ${fingerprint.revision} has changed since it was replicated`;
}

async function matchesOrIsCompacted(
  client: Pick<EtcdClient, 'rangeBytes'>,
  { key, revision, hash }: HistoryFingerprint,
): Promise<boolean> {
  try {
    const request = { key: fromByteString(key), revision };
    const [row] = readRangePage(await client.rangeBytes(request)).rows;
    return row !== undefined && hashOf(row) === hash;
  } catch (error) {
    if (isEtcdError(error, 'has been compacted')) return true;
    if (isEtcdError(error, 'future revision')) return false;
    throw error;
  }
}

/**
 * Hashes a row without its lease, which some etcd versions include in one response and omit from
 * another.
 */
function hashOf(row: Uint8Array): string {
  const { createRevision, modRevision, version, valueStart, valueEnd } = fieldsOf(row);
  return createHash('sha256')
    .update(`${createRevision} ${modRevision} ${version} `)
    .update(row.subarray(valueStart, valueEnd))
    .digest('base64');
}
