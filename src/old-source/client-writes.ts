import { errorText } from '../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../base/model/bytes.ts';
import { repeat, untilAborted } from '../base/util/pause.ts';
import type { Context } from '../config/context.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';

/** The precision of the result. A busy cluster sends one event per interval. */
const SAMPLE_MS = 5_000;

export type OpenPromoted = () => Promise<{ readonly client: EtcdClient } & Disposable>;

/** Notes when a client last put a replicated key at the promoted cluster, for a failback's plan. */
export class ClientWrites implements Disposable {
  /** ISO 8601. */
  lastAt: string | undefined;
  readonly #context: Context;
  readonly #stopped = new AbortController();

  constructor(context: Context, open: OpenPromoted) {
    this.#context = context;
    void repeat(() => this.#sampleUntilFailure(open), SAMPLE_MS, this.#stopped.signal);
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }

  async #sampleUntilFailure(open: OpenPromoted): Promise<void> {
    const { config, logger } = this.#context;
    try {
      const filter = keyFilterOf(config);
      using access = await open();
      const sample = async (): Promise<void> => {
        const seen = new AbortController();
        const until = AbortSignal.any([this.#stopped.signal, seen.signal]);
        const onPut = (key: ByteString): void => {
          if (!filter.isTarget(key)) return;
          this.lastAt = new Date().toISOString();
          seen.abort();
        };
        const watch = (prefix: ByteString) => watchPuts(access.client, prefix, onPut, until);
        await Promise.all(filter.destinationPrefixes.map(watch)).finally(() => seen.abort());
      };
      await repeat(sample, SAMPLE_MS, this.#stopped.signal);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, "could not watch the promoted cluster's writes");
    }
  }
}

/** Resolves when the signal is aborted. Deletions are left out, because leases cause them too. */
async function watchPuts(
  client: EtcdClient,
  prefix: ByteString,
  onPut: (key: ByteString) => void,
  signal: AbortSignal,
): Promise<void> {
  const filters = [pb.WatchCreateRequest.FilterType.NODELETE];
  const stream = await client.watch({ ...keysUnder(prefix), filters });
  const failed = new Promise<never>((_, reject) => {
    stream.on('error', reject).on('end', () => reject(new Error('the watch ended')));
    stream.on('data', ({ canceled, cancel_reason, events }: pb.WatchResponse) => {
      if (canceled) reject(new Error(`the watch was cancelled: ${cancel_reason}`));
      for (const { kv } of events) onPut(toByteString(kv?.key ?? EMPTY_BYTES));
    });
  });
  await Promise.race([failed, untilAborted(signal)]).finally(() => stream.cancel());
}
