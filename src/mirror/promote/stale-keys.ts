import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { failsWith } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeTouchOp } from '../../etcd/wire/txn-encode.ts';

const IN_FLIGHT = 16;
/**
 * Keys and bytes rewritten between two compactions. Until then the destination stores each value
 * twice, and it has a quota.
 */
const KEYS_PER_COMPACTION = 100_000;
const BYTES_PER_COMPACTION = 64 * 1024 * 1024;

export interface StaleKeysOptions {
  readonly client: Pick<EtcdClient, 'range'>;
  readonly filter: KeyFilter;
  readonly maxTxnOps: number;
  /** The source revision that the destination corresponds to. */
  readonly sourceRevision: number;
  /** Returns a key's mod revision at the source, if known. */
  readonly sourceRevisionOf: (key: ByteString) => number | undefined;
  /** Returns the size of a destination key and its value, as far as it is known. */
  readonly bytesOf: (key: ByteString) => number;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * Yields pages of stale keys, which a promotion must rewrite before clients switch over. The
 * destination numbers its revisions independently of the source. A key is stale if the source may
 * have used its destination mod revision for an older version of the same key. A client's
 * compare-and-swap with that revision would then succeed, and overwrite a newer value.
 *
 * @param highestRevision the highest revision that the source may have assigned
 */
export async function* staleKeys(
  highestRevision: number,
  options: StaleKeysOptions,
): AsyncGenerator<readonly ByteString[]> {
  const { client, filter, sourceRevision, sourceRevisionOf, retry } = options;
  const isStale = (key: ByteString, revision: number): boolean => {
    if (revision > highestRevision) return false;
    // Any revision that the source assigned after the replicated position may have belonged to this
    // key.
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
 * Gives each stale key a new revision by rewriting it with the same value and lease. Idempotent.
 *
 * @param onWritten called with the number of keys rewritten so far
 * @param makeRoom called whenever the history may need compacting
 */
export async function rewriteStaleKeys(
  writer: ClusterWriter,
  highestRevision: number,
  options: StaleKeysOptions,
  onWritten: (keys: number) => void,
  makeRoom: () => Promise<void>,
): Promise<void> {
  const { bytesOf, signal } = options;
  let [done, uncompactedKeys, uncompactedBytes] = [0, 0, 0];
  for await (const page of staleKeys(highestRevision, options)) {
    let from = 0;
    for (const [at, key] of page.entries()) {
      uncompactedKeys += 1;
      uncompactedBytes += bytesOf(key);
      const isFull =
        uncompactedKeys >= KEYS_PER_COMPACTION || uncompactedBytes >= BYTES_PER_COMPACTION;
      if (!isFull && at + 1 < page.length) continue;
      signal.throwIfAborted();
      await rewriteAll(writer, page.slice(from, at + 1), options);
      done += at + 1 - from;
      from = at + 1;
      onWritten(done);
      if (!isFull) continue;
      [uncompactedKeys, uncompactedBytes] = [0, 0];
      await makeRoom();
    }
  }
}

async function rewriteAll(
  writer: ClusterWriter,
  keys: readonly ByteString[],
  { maxTxnOps, retry }: StaleKeysOptions,
): Promise<void> {
  const parts: ByteString[][] = [];
  for (let from = 0; from < keys.length; from += maxTxnOps) {
    parts.push(keys.slice(from, from + maxTxnOps));
  }
  await inParallel(parts, IN_FLIGHT, part => rewrite(part, writer, retry));
}

/**
 * Rewrites keys in one transaction. etcd rejects the whole transaction if a key has expired in the
 * meantime, so a rejected batch is split until that key can be skipped.
 */
async function rewrite(
  keys: readonly ByteString[],
  writer: ClusterWriter,
  retry: StaleKeysOptions['retry'],
): Promise<void> {
  const txn = new Writer(16 * 1_024);
  for (const key of keys) writeTouchOp(txn, key);
  const request = txn.finish();
  const lacksKey = await retry('rewrite keys', () =>
    failsWith('key not found', writer.txn(request)),
  );
  if (!lacksKey || keys.length === 1) return;
  const half = Math.ceil(keys.length / 2);
  await rewrite(keys.slice(0, half), writer, retry);
  await rewrite(keys.slice(half), writer, retry);
}
