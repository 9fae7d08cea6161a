import { SyncerError } from '../../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../../base/model/bytes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { checkpointKey, tryDecodeCheckpoint } from '../../../checkpoint/checkpoint.ts';
import { FAILBACK_WRITER } from '../../../checkpoint/stage.ts';

import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { unlessEtcdError } from '../../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../../etcd/client/int64.ts';
import { targetPages } from '../../../etcd/paging/key-pages.ts';
import type { KeyPage } from '../../../etcd/paging/page-cursor.ts';
import { readHistory } from '../../../old-source/read-history.ts';

const HISTORY_TIMEOUT_MS = 10_000;

/**
 * Finds keys that clients have put at the destination since `failback` saved it. Seeding must not
 * overwrite them. Deletions do not count: they hold no data, and expiring leases cause them too.
 */
export class UnsavedWrites {
  readonly #client: EtcdClient;
  readonly #filter: KeyFilter;
  readonly #checkpointKey: Uint8Array;
  readonly #savedRevision: number | undefined;
  readonly #replicatedRevisions = new Set<number>();

  constructor(
    client: EtcdClient,
    filter: KeyFilter,
    {
      clusterId,
      savedRevision,
    }: { readonly clusterId: bigint; readonly savedRevision: number | undefined },
  ) {
    this.#client = client;
    this.#filter = filter;
    this.#checkpointKey = fromByteString(checkpointKey(filter.checkpointPrefix, clusterId));
    this.#savedRevision = savedRevision;
  }

  /** Returns the first such key in `page`, or by default in all replicated ranges. */
  async find(page?: KeyPage): Promise<ByteString | undefined> {
    if (this.#savedRevision === undefined) return undefined;
    if (page === undefined && (await this.#hasNoPutAfter(this.#savedRevision))) return undefined;
    for await (const keys of page === undefined ? this.#allPages() : [page]) {
      for (const [key, { revision = 0 }] of keys)
        if (revision > this.#savedRevision && !(await this.#isReplicated(revision))) return key;
    }
    return undefined;
  }

  /** Throws FAILBACK_UNSAVED_WRITES if `find` returns a key. */
  async refuse(): Promise<void> {
    const key = await this.find();
    if (key !== undefined) throw unsavedWriteError(key);
  }

  /**
   * Returns true if the history proves it. That is far cheaper than listing the keys, for which etcd
   * reads every value.
   */
  async #hasNoPutAfter(after: number): Promise<boolean> {
    const { header, kvs } = await this.#client.range({ key: this.#checkpointKey });
    const writer = tryDecodeCheckpoint(kvs[0]?.value ?? EMPTY_BYTES)?.writer;
    // The member would read all that an interrupted seeding has written into memory.
    if (toNumber(kvs[0]?.mod_revision) > after && writer !== FAILBACK_WRITER) return false;
    const signal = AbortSignal.timeout(HISTORY_TIMEOUT_MS);
    const range = { after, upTo: toNumber(header?.revision), signal };
    let hasPut = false;
    // The login may not be allowed to watch all keys. The listing reports any other failure.
    const isComplete = await readHistory(this.#client, range, changes => {
      hasPut ||= changes.some(
        ({ key, value }) => value !== undefined && this.#filter.isTarget(key),
      );
    }).catch(() => false);
    return isComplete && !hasPut;
  }

  #allPages(): AsyncGenerator<KeyPage> {
    return targetPages({
      client: this.#client,
      filter: this.#filter,
      after: '' as ByteString,
      keysOnly: true,
      // The caller retries the whole search.
      retry: (_, attempt) => attempt(),
    });
  }

  /** Recognizes the writes of an interrupted seeding, whose transactions also put the checkpoint. */
  async #isReplicated(revision: number): Promise<boolean> {
    if (this.#replicatedRevisions.has(revision)) return true;
    const reading = this.#client.range({ key: this.#checkpointKey, revision });
    const found = await unlessEtcdError('required revision has been compacted', reading);
    if (toNumber(found?.kvs?.[0]?.mod_revision) !== revision) return false;
    this.#replicatedRevisions.add(revision);
    return true;
  }
}

export function unsavedWriteError(key: ByteString): SyncerError {
  const text = `${JSON.stringify(key)} was written at the old primary after its data was saved: stop its clients, then run \`etcd-syncer failback\` again`;
  const first = 'Stop the clients that still write to the old primary.';
  const next = { action: 'run', args: ['failback'], first } as const;
  return new SyncerError('FAILBACK_UNSAVED_WRITES', text, {}, { next });
}
