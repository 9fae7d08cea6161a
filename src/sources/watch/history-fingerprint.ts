import { createHash } from 'node:crypto';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { rowsIn } from './entry-codec.ts';
import { fieldsOf, keyOf } from './key-walk.ts';
import { readRangePage } from './messages.ts';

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
 * Says how the source differs from a landmark: after a restore and new writes it has other keys at the same revisions.
 * undefined = it does not differ, or has compacted that revision.
 */
export async function contradictsLandmark(
  client: Pick<EtcdClient, 'rangeBytes'>,
  landmark: Landmark,
): Promise<string | undefined> {
  if (await isThere(client, landmark)) return undefined;
  return `the source now has other data at revision ${landmark.revision} than it had before`;
}

async function isThere(
  client: Pick<EtcdClient, 'rangeBytes'>,
  { key, revision, hash }: Landmark,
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

/** Hashes a row without its lease: a release may name the lease in one answer and not in another. */
function hashOf(row: Uint8Array): string {
  const { createRevision, modRevision, version, valueStart, valueEnd } = fieldsOf(row);
  return createHash('sha256')
    .update(`${createRevision} ${modRevision} ${version} `)
    .update(row.subarray(valueStart, valueEnd))
    .digest('base64');
}
