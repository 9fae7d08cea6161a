import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeTouchOp } from '../../etcd/wire/txn-encode.ts';
import { keyPages } from '../writer/key-pages.ts';

/** Transactions under way at once. */
const IN_FLIGHT = 16;
/** Keys, and their bytes, written between two compactions: the destination keeps each value twice until then, and its space is limited. */
const KEPT_KEYS = 100_000;
const KEPT_BYTES = 64 * 1024 * 1024;

export interface FreshRevisionsOptions {
  readonly client: Pick<EtcdClient, 'txn' | 'range'>;
  readonly filter: KeyFilter;
  readonly maxTxnOps: number;
  /** The source's revision at which the destination stands. */
  readonly sourceRevision: number;
  /** The revision that a key has at the source; undefined = not known. */
  readonly sourceRevisionOf: (key: ByteString) => number | undefined;
  /** The bytes of a key of the destination with its value, as far as they are known. */
  readonly bytesOf: (key: ByteString) => number;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * Yields pages of our keys at the destination whose revision the source may have given to an older version of the key. A
 * compare-and-swap with such a revision would overwrite a newer value. Errors: permanent ones of the client.
 *
 * @param limit the highest revision that the source may have given out
 */
export async function* staleKeys(
  limit: number,
  options: FreshRevisionsOptions,
): AsyncGenerator<readonly ByteString[]> {
  const { client, filter, sourceRevision, sourceRevisionOf, retry } = options;
  const isStale = (key: ByteString, revision: number): boolean => {
    if (revision > limit) return false;
    // Any revision that the source gave out after our position may have belonged to this key.
    if (revision > sourceRevision) return true;
    const latest = sourceRevisionOf(filter.unmap(key));
    return latest === undefined || revision < latest;
  };
  const pages = keyPages({
    prefixes: filter.destinationPrefixes,
    after: '' as ByteString,
    keysOnly: true,
    range: request => client.range(request),
    retry: attempt => retry('read keys', attempt),
    nameOf: (key, { mod_revision }) =>
      filter.isTarget(key) && isStale(key, toNumber(mod_revision)) ? key : undefined,
  });
  for await (const page of pages) yield page.map(([key]) => key);
}

/**
 * Rewrites each key that `staleKeys` finds, keeping its value and lease. Can be repeated. Errors: permanent ones of the
 * client; the signal's reason.
 *
 * @param onWritten called with the number of keys done so far
 * @param compact compacts the destination's history
 */
export async function refreshRevisions(
  limit: number,
  options: FreshRevisionsOptions,
  onWritten: (keys: number) => void,
  compact: () => Promise<void>,
): Promise<void> {
  const { bytesOf, signal } = options;
  let [done, keptKeys, keptBytes] = [0, 0, 0];
  for await (const page of staleKeys(limit, options)) {
    let from = 0;
    for (const [at, key] of page.entries()) {
      keptKeys += 1;
      keptBytes += bytesOf(key);
      const isFull = keptKeys >= KEPT_KEYS || keptBytes >= KEPT_BYTES;
      if (!isFull && at + 1 < page.length) continue;
      signal.throwIfAborted();
      await rewriteAll(page.slice(from, at + 1), options);
      done += at + 1 - from;
      from = at + 1;
      onWritten(done);
      if (!isFull) continue;
      [keptKeys, keptBytes] = [0, 0];
      await compact();
    }
  }
  await compact();
}

async function rewriteAll(
  keys: readonly ByteString[],
  { client, maxTxnOps, retry }: FreshRevisionsOptions,
): Promise<void> {
  const parts: ByteString[][] = [];
  for (let from = 0; from < keys.length; from += maxTxnOps) {
    parts.push(keys.slice(from, from + maxTxnOps));
  }
  await inParallel(parts, IN_FLIGHT, part => rewrite(part, client, retry));
}

/** A key whose lease has ended meanwhile is passed over: etcd refuses the whole transaction for it. */
async function rewrite(
  keys: readonly ByteString[],
  client: FreshRevisionsOptions['client'],
  retry: FreshRevisionsOptions['retry'],
): Promise<void> {
  const writer = new Writer(16 * 1_024);
  for (const key of keys) writeTouchOp(writer, key);
  const request = writer.finish();
  const isDone = await retry('write keys once more', async () => {
    try {
      await client.txn(request);
      return true;
    } catch (error) {
      if (isEtcdError(error, 'key not found')) return false;
      throw error;
    }
  });
  if (isDone || keys.length === 1) return;
  const half = Math.ceil(keys.length / 2);
  await rewrite(keys.slice(0, half), client, retry);
  await rewrite(keys.slice(half), client, retry);
}
