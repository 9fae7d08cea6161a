import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../base/model/bytes.ts';
import { repeat, untilAborted, withTimeout } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readHeader } from '../etcd/client/header.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';

/** The precision of the result. */
const SAMPLE_MS = 2_000;
/** etcd sends a watch its past events every 100 ms. */
const WATCH_MS = 500;

export type OpenCluster = () => Promise<{ readonly client: EtcdClient } & Disposable>;

/** The pair's keys, under their names at one of its clusters. */
export interface WatchedKeys {
  readonly prefixes: readonly ByteString[];
  readonly includes: (key: ByteString) => boolean;
}

/**
 * Notes when a client last put a replicated key at a cluster. It watches only for a moment after the
 * revision has risen, because an open watch keeps replica mode from undoing a promotion.
 */
export class ClientWrites implements Disposable {
  /** When the write was noticed, in ISO 8601. */
  lastAt: string | undefined;
  readonly #logger: Logger;
  readonly #keys: WatchedKeys;
  readonly #stopped = new AbortController();
  /** The last revision that was checked for writes. */
  #revision: number | undefined;

  /** @param after a revision to begin after, instead of the current one */
  constructor(logger: Logger, keys: WatchedKeys, open: OpenCluster, after?: number) {
    this.#revision = after;
    this.#logger = logger;
    this.#keys = keys;
    void repeat(() => this.#sampleUntilFailure(open), SAMPLE_MS, this.#stopped.signal);
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }

  async #sampleUntilFailure(open: OpenCluster): Promise<void> {
    const { prefixes, includes } = this.#keys;
    try {
      using access = await open();
      const { client } = access;
      const readRevision = async (): Promise<number> =>
        (await readHeader(client, required(prefixes[0], 'a prefix'))).revision;
      const sample = async (): Promise<void> => {
        const after = this.#revision;
        this.#revision = await readRevision();
        if (after === undefined || this.#revision <= after) return;
        const seen = new AbortController();
        const until = withTimeout(AbortSignal.any([this.#stopped.signal, seen.signal]), WATCH_MS);
        const onPut = (key: ByteString): void => {
          if (!includes(key)) return;
          this.lastAt = new Date().toISOString();
          seen.abort();
        };
        const watch = (prefix: ByteString) => watchPuts(client, prefix, after, onPut, until);
        await Promise.all(prefixes.map(watch)).finally(() => seen.abort());
      };
      await repeat(sample, SAMPLE_MS, this.#stopped.signal);
    } catch (error) {
      this.#logger.debug({ reason: errorText(error) }, "could not watch clients' writes");
    }
  }
}

/** Resolves when the signal is aborted. Deletions are left out, because leases cause them too. */
async function watchPuts(
  client: EtcdClient,
  prefix: ByteString,
  after: number,
  onPut: (key: ByteString) => void,
  signal: AbortSignal,
): Promise<void> {
  const filters = [pb.WatchCreateRequest.FilterType.NODELETE];
  const stream = await client.watch({ ...keysUnder(prefix), filters, start_revision: after + 1 });
  const failed = new Promise<never>((_, reject) => {
    stream.on('error', reject).on('end', () => reject(new Error('the watch ended')));
    stream.on('data', ({ canceled, cancel_reason, events }: pb.WatchResponse) => {
      if (canceled) reject(new Error(`the watch was cancelled: ${cancel_reason}`));
      for (const { kv } of events) onPut(toByteString(kv?.key ?? EMPTY_BYTES));
    });
  });
  await Promise.race([failed, untilAborted(signal)]).finally(() => stream.cancel());
}
