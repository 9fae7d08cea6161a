import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { fromByteString } from '../base/model/bytes.ts';
import { requireFreeSpace } from '../base/util/files.ts';
import { inParallel } from '../base/util/in-parallel.ts';
import { unlessEtcdError } from '../etcd/client/grpc-errors.ts';
import { toBigInt, toId } from '../etcd/client/int64.ts';
import { leaseIds } from '../etcd/client/leases.ts';
import { writeSummary } from '../storage/saves/summary.ts';
import { type Change, lineOf, replicatedKeys } from './change.ts';
import { readHistory } from './read-history.ts';
import { emptyFolder, type SavedChanges, type SaveOptions } from './save.ts';

const LOOKUPS_IN_FLIGHT = 64;
/** A revision that deletes more keys is saved without their leases, which take one request each. */
const MAX_LOOKUPS_PER_REVISION = 1_000;

type Options = Omit<SaveOptions, 'promoted'>;

/**
 * Like `saveChanges`, but reads only the cluster's history, and saves no snapshot. It needs no leader.
 * Returns undefined if `readHistory` cannot supply every change.
 */
export async function saveHistory(options: Options): Promise<SavedChanges | undefined> {
  const { config, from, folder, commonRevision, reserveBytes, onProgress, signal } = options;
  const { client, revision } = from;
  const isReplicated = replicatedKeys(config);
  const liveLeases = new Set(await leaseIds(client));
  signal.throwIfAborted();
  await emptyFolder(folder);
  await using file = await open(join(folder, 'changes.jsonl'), 'w', 0o600);
  let changes = 0;
  const append = async (batch: readonly Change[]): Promise<void> => {
    const kept = batch.filter(({ key }) => isReplicated(key));
    const text = (await withLeases(kept, options))
      .map(change => lineOf(change, id => !liveLeases.has(id)))
      .join('');
    await requireFreeSpace(folder, Buffer.byteLength(text), reserveBytes);
    await file.writeFile(text);
    changes += kept.length;
    onProgress?.();
  };
  // For a test that deletes every key, the previous values would be the whole database in one message.
  const range = { after: commonRevision, upTo: revision, withPrevious: false, signal };
  const reading = readHistory(client, range, append);
  if (!(await unlessEtcdError('required revision has been compacted', reading))) return undefined;
  await file.sync();
  const { header } = await client.status();
  const origin = { ...options.origin, cluster_id: toId(header?.cluster_id).toString(16) };
  return await writeSummary({
    folder,
    ...origin,
    common_revision: commonRevision,
    revision,
    changes,
  });
}

/** Adds the lease that each deleted key had. */
async function withLeases(
  changes: readonly Change[],
  { from, onProgress, signal }: Options,
): Promise<Change[]> {
  const deletions = changes.filter(({ value }) => value === undefined);
  const counts = new Map<number, number>();
  for (const { revision } of deletions) counts.set(revision, (counts.get(revision) ?? 0) + 1);
  const wanted = deletions.filter(
    ({ revision }) => (counts.get(revision) ?? 0) <= MAX_LOOKUPS_PER_REVISION,
  );
  const leases = new Map<Change, bigint>();
  await inParallel(wanted, LOOKUPS_IN_FLIGHT, async change => {
    signal.throwIfAborted();
    const before = { key: fromByteString(change.key), revision: change.revision - 1 };
    const { kvs } = await from.client.range({ ...before, serializable: true });
    leases.set(change, toBigInt(kvs[0]?.lease));
    onProgress?.();
  });
  return changes.map(change => ({ ...change, lease: leases.get(change) ?? change.lease }));
}
