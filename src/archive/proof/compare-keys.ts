import { dirname } from 'node:path';
import type { ByteString } from '../../base/model/bytes.ts';
import { startTask } from '../../base/tasks.ts';
import { pagesAt } from '../../check/pages.ts';
import type { RetryBudget } from '../../check/retry-budget.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { type JoinedRow, join } from '../../etcd/paging/join.ts';
import { paceOf } from '../../etcd/paging/pace.ts';
import type { KeyPage } from '../../etcd/paging/page-cursor.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { SortedRows } from '../../storage/snapshot/sorted-rows.ts';

/** The share of the time that is spent reading the primary, as in a scheduled check. */
const MAX_LOAD = 0.5;

/** How a restored key can differ from the primary's. */
export type KeyDifference = 'key-missing' | 'key-extra' | 'value' | 'revisions' | 'binding';

export interface ComparedKeys {
  /** The number of keys in the file. */
  restored: number;
  compared: number;
  /** The primary has changed them, and compacted the file's revision, before they were read. */
  skipped: number;
  readonly differences: Partial<Record<KeyDifference, number>>;
  /** Those of the file's keys, with 0n for none. */
  readonly leases: Set<bigint>;
}

/**
 * Reads all keys of the primary at the file's revision. If that is compacted meanwhile, it reads the
 * rest at the present one: a key that has not been written since must still be equal.
 *
 * @param total the primary's number of keys, for the progress
 */
export async function compareKeys(
  snapshot: SnapshotFile,
  client: EtcdClient,
  retryBudget: RetryBudget,
  total: number,
): Promise<ComparedKeys> {
  const { signal } = retryBudget;
  const { revision } = snapshot.meta;
  const pace = paceOf({ maxRate: 0, maxLoad: MAX_LOAD, isBehind: async () => false, signal });
  const paging = { client, prefixes: ['' as ByteString], keysOnly: false, pace, retryBudget };
  let compactedAfter: ByteString | undefined;
  async function* primaryPages(): AsyncGenerator<KeyPage> {
    let after = '' as ByteString;
    try {
      for await (const page of pagesAt({ ...paging, after, revision, map: key => key })) {
        after = page.at(-1)?.[0] ?? after;
        yield page;
      }
    } catch (error) {
      if (!isEtcdError(error, 'has been compacted')) throw error;
      compactedAfter = after;
      yield* pagesAt({ ...paging, after, revision: 0, map: key => key });
    }
  }

  const sorting = { dir: dirname(snapshot.path), onProgress: () => undefined, signal };
  await using sorted = await SortedRows.of(snapshot, sorting);
  using task = startTask('comparing the archive with the primary', 'keys', total);
  const keys: ComparedKeys = {
    restored: 0,
    compared: 0,
    skipped: 0,
    differences: {},
    leases: new Set(),
  };
  for await (const { rows } of join(primaryPages(), pagesOf(sorted))) {
    for (const row of rows) {
      const { key, source, destination } = row;
      if (destination !== undefined) {
        keys.restored += 1;
        keys.leases.add(destination.lease);
      }
      const isPresentState = compactedAfter !== undefined && key > compactedAfter;
      if (isPresentState && (source?.revision ?? Number.POSITIVE_INFINITY) > revision) {
        if (destination !== undefined) keys.skipped += 1;
        continue;
      }
      keys.compared += 1;
      const kind = differenceIn(row);
      if (kind !== undefined) keys.differences[kind] = (keys.differences[kind] ?? 0) + 1;
    }
    task.advance(rows.length);
    signal.throwIfAborted();
  }
  return keys;
}

async function* pagesOf(sorted: SortedRows): AsyncGenerator<KeyPage> {
  for await (const rows of sorted.batches())
    yield rows.map(({ key, revision, record }) => [key, { ...record, revision }]);
}

function differenceIn({ source, destination }: JoinedRow): KeyDifference | undefined {
  if (destination === undefined) return 'key-missing';
  if (source === undefined) return 'key-extra';
  if (Buffer.compare(source.value, destination.value) !== 0) return 'value';
  if (source.lease !== destination.lease) return 'binding';
  const numbers = ['revision', 'createRevision', 'version'] as const;
  return numbers.some(name => source[name] !== destination[name]) ? 'revisions' : undefined;
}
