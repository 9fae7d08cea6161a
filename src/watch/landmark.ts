import { createHash } from 'node:crypto';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import { isEtcdError } from '../etcd/grpc-errors.ts';
import { toLong } from '../etcd/int64.ts';
import { type ByteString, fromByteString } from '../model/bytes.ts';
import { SyncerError } from '../ops/errors.ts';
import { pause } from '../ops/pause.ts';
import { fieldsOf, keyOf } from './key-walk.ts';
import { readRangePage } from './messages.ts';
import { rowsIn } from './step-data.ts';

/** Pause before a source that seems to lack a revision is asked again: it may have just started. */
const AGAIN_MS = 2_000;

/** A key as the source had it at one revision. History does not change, so this holds until it is compacted. */
export interface Landmark {
  readonly key: ByteString;
  readonly revision: number;
  /** SHA-256 of the key's revisions, version and value. */
  readonly hash: string;
}

/** The last put of a revision that the same revision does not delete; undefined = there is none. Errors: WireError. */
export function landmarkOf(revision: number, events: Uint8Array): Landmark | undefined {
  const deleted = new Set<ByteString>();
  for (const { bytes, isPut } of [...rowsIn(events)].reverse()) {
    if (!isPut) deleted.add(keyOf(bytes));
    else if (!deleted.has(keyOf(bytes))) return landmarkAt(revision, bytes);
  }
  return undefined;
}

/** @param row a KeyValue as the source had it at the revision */
export function landmarkAt(revision: number, row: Uint8Array): Landmark {
  return { key: keyOf(row), revision, hash: hashOf(row) };
}

/**
 * Ensures that the source still has the history that a landmark comes from: a source that was restored from a backup,
 * and written to since, has other keys at the same revisions. A compacted revision passes the check.
 *
 * Errors: SOURCE_HISTORY_DIVERGED, those of the client, the signal's reason.
 */
export async function expectLandmark(
  client: Pick<EtcdClient, 'rangeBytes'>,
  landmark: Landmark,
  signal: AbortSignal,
): Promise<void> {
  if (await isThere(client, landmark)) return;
  await pause(AGAIN_MS, signal);
  if (await isThere(client, landmark)) return;
  const text = `at revision ${landmark.revision} the source has something else than it had before`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}

async function isThere(
  client: Pick<EtcdClient, 'rangeBytes'>,
  { key, revision, hash }: Landmark,
): Promise<boolean> {
  try {
    const request = { key: fromByteString(key), revision: toLong(BigInt(revision)) };
    const [row] = readRangePage(await client.rangeBytes(request)).rows;
    return row !== undefined && hashOf(row) === hash;
  } catch (error) {
    if (isEtcdError(error, 'has been compacted')) return true;
    if (isEtcdError(error, 'future revision')) return false;
    throw error;
  }
}

/** Hashes a row without its lease: a release may name the lease in one answer and not in another. */
function hashOf(row: Uint8Array): string {
  const { createRevision, modRevision, version, valueStart, valueEnd } = fieldsOf(row);
  return createHash('sha256')
    .update(`${createRevision} ${modRevision} ${version} `)
    .update(row.subarray(valueStart, valueEnd))
    .digest('base64');
}
