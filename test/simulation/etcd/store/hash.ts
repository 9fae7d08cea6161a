import { crc32c } from '../../../storage/snapshot/crc32c.ts';
import { etcdError } from '../errors.ts';
import { KeyValue } from '../wire/kv.ts';
import type { Row, Store, StoredRow } from './store.ts';

const MAX_CACHED_HASHES = 10;
const BUCKET_NAME = Buffer.from('key');

interface KeyHash {
  readonly hash: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

/** hashStorage in mvcc/hash.go, for one run of a member. */
export class KeyHashes {
  /** By the revision of a compaction, the store just before it. */
  readonly #compactions = new Map<number, Store>();

  /** etcd hashes the rows while it compacts them, and returns that hash for the revision later. */
  compacted(before: Store, revision: number): void {
    this.#compactions.set(revision, before);
    const lowest = Math.min(...this.#compactions.keys());
    if (this.#compactions.size > MAX_CACHED_HASHES) this.#compactions.delete(lowest);
  }

  /** @param wanted 0 for the current revision */
  at(store: Store, wanted: number): KeyHash {
    const before = this.#compactions.get(wanted);
    if (before !== undefined) return hashRows(before, wanted, before.keptAt(wanted));
    if (wanted > 0 && wanted < store.compacted) throw etcdError('compacted');
    if (wanted > store.revision) throw etcdError('futureRevision');
    const revision = wanted || store.revision;
    const live = [...store.keptAt(revision)].filter(({ isTombstone }) => !isTombstone);
    return hashRows(store, revision, new Set(live));
  }
}

/** The key of a row in the bucket: mvcc/revision.go. */
export function rowKey({ revision, sub, isTombstone }: Omit<StoredRow, 'kv'>): Buffer {
  const key = Buffer.alloc(isTombstone ? 18 : 17, 't');
  key.writeBigUInt64BE(BigInt(revision));
  key.write('_', 8);
  key.writeBigUInt64BE(BigInt(sub), 9);
  return key;
}

/** kvHasher. */
function hashRows(store: Store, revision: number, kept: ReadonlySet<Row>): KeyHash {
  const { compacted } = store;
  let hash = crc32c(0, BUCKET_NAME);
  for (const row of store.rowsAfter(0)) {
    if (row.revision > revision) break;
    if (row.revision <= compacted && kept.size > 0 && !kept.has(row)) continue;
    if (row.revision === compacted && row.isTombstone) continue;
    hash = crc32c(crc32c(hash, rowKey(row)), KeyValue.encode(row.kv));
  }
  return { hash, compactRevision: compacted, hashRevision: revision };
}
