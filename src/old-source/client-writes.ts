import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../base/model/bytes.ts';
import { repeat, untilAborted, withTimeout } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readHeader } from '../etcd/client/header.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';
import { type WriteTimes, withWrite } from './write-times.ts';

/** The precision of the result. */
const SAMPLE_MS = 2_000;
/** etcd sends a watch its past events every 100 ms. */
const WATCH_MS = 500;

type PutEvent = pb.WatchResponse['events'][number];

export type OpenCluster = () => Promise<{ readonly client: EtcdClient } & Disposable>;

/** The pair's keys, under their names at one of its clusters. */
export interface WatchedKeys {
  readonly prefixes: readonly ByteString[];
  readonly includes: (key: ByteString) => boolean;
  /** True if a put that leaves the value as it was does not count. etcd-syncer makes such puts itself. */
  readonly ignoresRewrites?: boolean;
}

/** Where to continue. Without a revision, earlier writes are ignored. */
export interface WritesStart {
  readonly times?: WriteTimes;
  /** When the cluster was at that revision, if this process was running then. */
  readonly checkedMs?: number | undefined;
  /** Never rejects. */
  readonly save?: (times: WriteTimes) => Promise<void>;
}

/**
 * Notes when a client last put a replicated key at a cluster. It watches only for a moment after the
 * revision has risen, because an open watch keeps replica mode from undoing a promotion.
 */
export class ClientWrites implements Disposable {
  times: WriteTimes;
  readonly #logger: Logger;
  readonly #keys: WatchedKeys;
  readonly #stopped = new AbortController();
  readonly #save: WritesStart['save'];
  #checkedMs: number | undefined;

  constructor(logger: Logger, keys: WatchedKeys, open: OpenCluster, start: WritesStart = {}) {
    this.times = start.times ?? {};
    this.#checkedMs = start.checkedMs;
    this.#save = start.save;
    this.#logger = logger;
    this.#keys = keys;
    void repeat(() => this.#sampleUntilFailure(open), SAMPLE_MS, this.#stopped.signal);
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }

  async #sampleUntilFailure(open: OpenCluster): Promise<void> {
    try {
      using access = await open();
      await repeat(() => this.#sample(access.client), SAMPLE_MS, this.#stopped.signal);
    } catch (error) {
      this.#logger.debug({ reason: errorText(error) }, "could not watch clients' writes");
    }
  }

  async #sample(client: EtcdClient): Promise<void> {
    const [after, checkedMs] = [this.times.revision, this.#checkedMs];
    const { revision } = await readHeader(client, required(this.#keys.prefixes[0], 'a prefix'));
    this.#checkedMs = Date.now();
    if (revision === after) return;
    // Revisions that have been compacted must not be tried again.
    this.times = { ...this.times, revision };
    const isWritten =
      after !== undefined && revision > after && (await this.#hasPut(client, after));
    if (this.#stopped.signal.aborted) return;
    const times = isWritten ? withWrite(this.times, checkedMs, Date.now()) : this.times;
    await this.#save?.(times);
    this.times = times;
  }

  async #hasPut(client: EtcdClient, after: number): Promise<boolean> {
    const { prefixes, includes, ignoresRewrites = false } = this.#keys;
    const seen = new AbortController();
    const until = withTimeout(AbortSignal.any([this.#stopped.signal, seen.signal]), WATCH_MS);
    const onPut = ({ kv, prev_kv }: PutEvent): void => {
      const value = kv?.value ?? EMPTY_BYTES;
      const isRewrite = prev_kv && Buffer.compare(value, prev_kv.value ?? EMPTY_BYTES) === 0;
      if (!isRewrite && includes(toByteString(kv?.key ?? EMPTY_BYTES))) seen.abort();
    };
    const watch = (prefix: ByteString): Promise<void> => {
      const range = { ...keysUnder(prefix), start_revision: after + 1, prev_kv: ignoresRewrites };
      return watchPuts(client, range, onPut, until);
    };
    try {
      await Promise.all(prefixes.map(watch));
      return seen.signal.aborted;
    } finally {
      seen.abort();
    }
  }
}

/** Resolves when the signal is aborted. Deletions are left out, because leases cause them too. */
async function watchPuts(
  client: EtcdClient,
  range: Parameters<EtcdClient['watch']>[0],
  onPut: (event: PutEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  const filters = [pb.WatchCreateRequest.FilterType.NODELETE];
  const stream = await client.watch({ ...range, filters });
  const failed = new Promise<never>((_, reject) => {
    stream.on('error', reject).on('end', () => reject(new Error('the watch ended')));
    stream.on('data', ({ canceled, cancel_reason, events }: pb.WatchResponse) => {
      if (canceled) reject(new Error(`the watch was cancelled: ${cancel_reason}`));
      for (const event of events) onPut(event);
    });
  });
  await Promise.race([failed, untilAborted(signal)]).finally(() => stream.cancel());
}
