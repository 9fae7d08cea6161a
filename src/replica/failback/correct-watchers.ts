import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type ByteString, fromByteString, toByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeModCompare, writeTouchOp } from '../../etcd/wire/txn-encode.ts';
import type { SavedChanges } from '../../old-source/save.ts';
import { skippingKey } from '../core/skip-revisions.ts';

const BATCH_KEYS = 1_024;
const IN_FLIGHT = 16;
/** The rewritten values count against the primary's quota until its next compaction. */
const MAX_REWRITTEN_BYTES = 64 * 1024 ** 2;

/**
 * After a failover with --skip-compaction, watches at the old source outlive the failback. They have
 * seen changes that the primary never had: above all, the expiry of every lease whose owner moved.
 * Rewriting those keys at the primary, with the same values and leases, sends them the truth.
 *
 * Idempotent. Returns false if the watchers need a restart instead.
 */
export async function correctWatchers(
  promoted: EtcdClient,
  checkpointPrefix: string,
  saved: SavedChanges,
  signal: AbortSignal,
): Promise<boolean> {
  if (!(await endsInSkippedRevisions(promoted, checkpointPrefix, saved))) return false;
  let bytes = 0;
  for await (const keys of changedKeys(saved)) {
    await inParallel(keys, IN_FLIGHT, async key => {
      signal.throwIfAborted();
      const [found] = (await promoted.range({ key: fromByteString(key) })).kvs;
      if (found === undefined || toNumber(found.mod_revision) > saved.revision) return;
      bytes += key.length + (found.value?.length ?? 0);
      if (bytes > MAX_REWRITTEN_BYTES) return;
      const txn = new Writer();
      writeModCompare(txn, key, toNumber(found.mod_revision));
      writeTouchOp(txn, key);
      await promoted.txn(txn.finish());
    });
    if (bytes > MAX_REWRITTEN_BYTES) return false;
  }
  return saved.compacted_revision === undefined;
}

/** True if a watch from the old source's last revision gets every write since the failover. */
async function endsInSkippedRevisions(
  promoted: EtcdClient,
  checkpointPrefix: string,
  saved: SavedChanges,
): Promise<boolean> {
  // --standby-only uses the first revision for its own key.
  const revision = Math.max(saved.revision + 1, saved.common_revision + 2);
  try {
    return (await promoted.range({ key: skippingKey(checkpointPrefix), revision })).kvs.length > 0;
  } catch (error) {
    if (isEtcdError(error, 'has been compacted') || isEtcdError(error, 'is a future revision'))
      return false;
    throw error;
  }
}

async function* changedKeys({ folder }: SavedChanges): AsyncGenerator<readonly ByteString[]> {
  await using input = createReadStream(join(folder, 'changes.jsonl'));
  const keys = new Set<ByteString>();
  for await (const line of createInterface({ input })) {
    keys.add(toByteString(Buffer.from(JSON.parse(line).key_base64, 'base64')));
    if (keys.size < BATCH_KEYS) continue;
    yield [...keys];
    keys.clear();
  }
  yield [...keys];
}
