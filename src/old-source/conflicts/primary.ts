import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { startTask } from '../../base/tasks.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isRequestTooLarge, isResponseTooLarge } from '../../etcd/client/grpc-errors.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import { isCompacted } from '../../etcd/client/is-compacted.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Change } from '../change.ts';
import { ChangeReader } from '../change-reader.ts';
import { readHistory } from '../read-history.ts';
import { contentOf, type Version } from './verdict.ts';

/* Reads the present and the past of the cluster that saved writes are compared with. */

/** etcd's default --max-txn-ops. */
const BATCH_KEYS = 128;
const READS_IN_FLIGHT = 4;

/** The keys that the pair replicates, by their names at the primary. */
export interface Scope {
  readonly prefixes: readonly ByteString[];
  readonly includes: (key: ByteString) => boolean;
}

export function scopeOf(filter: KeyFilter): Scope {
  return { prefixes: filter.destinationPrefixes, includes: key => filter.isTarget(key) };
}

export interface Primary {
  readonly client: EtcdClient;
  readonly scope: Scope;
  /** Returns a saved key's name at this cluster; undefined if it does not belong there. */
  readonly nameOf: (key: ByteString) => ByteString | undefined;
  /** Saves its snapshot, and returns the path. Without it, a long history is not searched. */
  readonly download?: () => Promise<string>;
  readonly signal: AbortSignal;
}

type OnVersion = (key: ByteString, version: Version | undefined) => void;

export interface KeyReader {
  readonly client: Pick<EtcdClient, 'readRanges'>;
  readonly signal: AbortSignal;
}

/** @param revision 0 for the current one */
export async function readVersions(
  { client, signal }: KeyReader,
  keys: readonly ByteString[],
  visit: OnVersion,
  revision = 0,
): Promise<void> {
  using task = startTask("reading the primary's keys", 'keys', keys.length);
  const read = async (batch: readonly ByteString[]): Promise<void> => {
    signal.throwIfAborted();
    try {
      const ranges = batch.map(key => ({
        key: fromByteString(key),
        ...(revision > 0 && { revision }),
      }));
      const { responses } = await client.readRanges(ranges);
      if (responses.length !== batch.length) throw new Error('not every read was answered');
      for (const [i, key] of batch.entries()) {
        const [kv] = responses[i]?.response_range?.kvs ?? [];
        visit(key, kv && versionOf(kv));
      }
      task.advance(batch.length);
    } catch (error) {
      if (batch.length === 1 || !(isRequestTooLarge(error) || isResponseTooLarge(error)))
        throw error;
      await read(batch.slice(0, batch.length >> 1));
      await read(batch.slice(batch.length >> 1));
    }
  };
  const batches = Array.from({ length: Math.ceil(keys.length / BATCH_KEYS) }, (_, i) =>
    keys.slice(i * BATCH_KEYS, (i + 1) * BATCH_KEYS),
  );
  await inParallel(batches, READS_IN_FLIGHT, read);
}

/** Yields all keys under the scope's prefixes, in ascending order. */
export async function* allVersions({
  client,
  scope,
  signal,
}: Primary): AsyncGenerator<readonly [ByteString, Version]> {
  using task = startTask("reading the primary's keys", 'keys');
  // A page's rows lack the create revision.
  const versions = new Map<ByteString, Version>();
  const pages = keyPages({
    prefixes: scope.prefixes,
    after: '' as ByteString,
    keysOnly: false,
    range: request => client.range(request),
    retry: attempt => attempt(),
    nameOf: (key, found) => {
      versions.set(key, versionOf(found));
      return key;
    },
  });
  for await (const page of pages) {
    signal.throwIfAborted();
    yield* versions;
    versions.clear();
    task.advance(page.length);
  }
}

function versionOf(kv: pb.IKeyValue): Version {
  return {
    ...contentOf({ value: kv.value ?? EMPTY_BYTES, lease: toBigInt(kv.lease) }),
    createRevision: toNumber(kv.create_revision),
    modRevision: toNumber(kv.mod_revision),
    version: toNumber(kv.version),
  };
}

/**
 * Passes the changes after a revision to `visit`, in order, and possibly twice. Returns why some are
 * missing, if they are.
 *
 * @param key any that the client may read
 */
export async function readLaterChanges(
  primary: Primary,
  key: ByteString,
  after: number,
  visit: (change: Change) => void,
): Promise<string | undefined> {
  const { client, scope, signal } = primary;
  const { revision: upTo } = await readHeader(client, key);
  // Revision 1 is the empty database, and has no event.
  const wanted = Math.max(1, after);
  const kept = await firstUncompacted(client, key, wanted, upTo);
  const gap = (revision: number): string | undefined =>
    revision > wanted ? `the primary has compacted revision ${revision}` : undefined;
  const range = { after: kept, upTo, signal };
  // etcd cancels the watch of a user who may not read all its keys.
  const unlessRefused = (error: unknown): undefined => unless('SOURCE_REFUSED', error);
  using ofScope = new ChangeReader(client, scope.prefixes, kept);
  const isRead =
    (await readHistory(client, range, changes => changes.forEach(visit)).catch(unlessRefused)) ??
    (await ofScope.read(upTo, visit, signal).catch(unlessRefused));
  if (isRead) return gap(kept);
  const path = await tryDownload(primary);
  if (path === undefined) return "reading the primary's history needs the root role";
  await using snapshot = await SnapshotFile.open(path);
  for await (const rows of snapshot.rows('ascending', "reading the primary's history")) {
    signal.throwIfAborted();
    for (const { key, revision, record } of rows)
      if (revision > after) visit({ key, revision, value: record?.value, lease: record?.lease });
  }
  return gap(snapshot.meta.compactRevision);
}

/** Returns undefined unless the login may take a snapshot. */
export async function tryDownload({ download }: Primary): Promise<string | undefined> {
  return await download?.().catch((error: unknown) => unless('SOURCE_PERMISSION', error));
}

function unless(code: ErrorCode, error: unknown): undefined {
  if (toSyncerError(error).code !== code) throw error;
}

/** Returns the lowest revision from `low` on that can still be read. */
export async function firstUncompacted(
  client: EtcdClient,
  key: ByteString,
  low: number,
  high: number,
): Promise<number> {
  for (let probe = low; low < high; probe = Math.floor((low + high) / 2)) {
    if (await isCompacted(client, fromByteString(key), probe)) low = probe + 1;
    else high = probe;
  }
  return low;
}
