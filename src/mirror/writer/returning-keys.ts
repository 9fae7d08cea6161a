import type { ServiceError } from '@grpc/grpc-js';
import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { fromGrpcError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';

/** Time for gathering deleted keys, so that keys that vanish together are restored together. */
const GATHER_MS = 1_000;
const MAX_DELAY_MS = 2_000;

interface ReturningKeysOptions {
  readonly client: Pick<EtcdClient, 'watch' | 'endpoint'>;
  readonly filter: KeyFilter;
  /** Returns true when the source has the key at present. */
  readonly isThere: (key: ByteString) => boolean;
  /** Repairs keys of the destination. Errors: REPAIR_NOT_NOW, after which it is tried again. */
  readonly repair: (keys: readonly ByteString[]) => Promise<unknown>;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Restores keys that somebody else's lease took along: a service that was registered at the destination as well owned
 * the key there, and the key went with its lease while the source still has it.
 */
export class ReturningKeys {
  readonly #options: ReturningKeysOptions;
  readonly #gone = new Set<ByteString>();
  /** By prefix, the revision up to which its watch has told all deletes. */
  readonly #told: Map<ByteString, number>;

  /** @param revision the destination's revision up to which no key is missing */
  constructor(options: ReturningKeysOptions, revision: number) {
    this.#options = options;
    this.#told = new Map(options.filter.destinationPrefixes.map(prefix => [prefix, revision]));
  }

  /** Watches for deleted keys and restores them until the signal is aborted. */
  async run(): Promise<void> {
    const { filter, signal } = this.#options;
    const watches = filter.destinationPrefixes.map(prefix => this.#watch(prefix));
    while (!signal.aborted) {
      await pause(GATHER_MS, signal).catch(() => undefined);
      await this.#bringBack();
    }
    await Promise.all(watches);
  }

  async #bringBack(): Promise<void> {
    const { filter, isThere, repair, logger } = this.#options;
    const keys = [...this.#gone].filter(key => isThere(filter.unmap(key)));
    if (keys.length === 0) {
      this.#gone.clear();
      return;
    }
    try {
      await repair(keys);
      for (const key of keys) this.#gone.delete(key);
    } catch (error) {
      logger.debug({ reason: toSyncerError(error).message }, 'could not put keys again yet');
    }
  }

  async #watch(prefix: ByteString): Promise<void> {
    const { logger, signal } = this.#options;
    await retry(() => this.#follow(prefix), {
      logger,
      signal,
      what: 'watch the destination for keys that go',
      isPermanent: () => false,
      maxDelayMs: MAX_DELAY_MS,
    }).catch(() => undefined);
  }

  async #follow(prefix: ByteString): Promise<never> {
    const { client, signal } = this.#options;
    const { endpoint } = client;
    const stream = await client.watch({
      ...keysUnder(prefix),
      start_revision: (this.#told.get(prefix) ?? 0) + 1,
      progress_notify: true,
      filters: [pb.WatchCreateRequest.FilterType.NOPUT],
    });
    const end = (): void => stream.cancel();
    signal.addEventListener('abort', end, { once: true });
    if (signal.aborted) end();
    try {
      return await new Promise<never>((_, reject) => {
        stream.on('data', (response: pb.WatchResponse) => {
          if (response.canceled) reject(this.#canceled(prefix, response));
          else this.#take(prefix, response);
        });
        stream.on('error', (error: ServiceError) => {
          reject(fromGrpcError(error, 'Watch/Watch', endpoint, 'destination'));
        });
        stream.on('end', () => reject(new Error('the watch ended')));
      });
    } finally {
      signal.removeEventListener('abort', end);
      stream.cancel();
    }
  }

  #take(prefix: ByteString, { created, events, header }: pb.WatchResponse): void {
    const { filter, isThere } = this.#options;
    for (const { kv } of events ?? []) {
      const key = toByteString(kv?.key ?? EMPTY_BYTES);
      // Our own deletes are passed over: their keys have gone at the source first.
      if (filter.isTarget(key) && isThere(filter.unmap(key))) this.#gone.add(key);
    }
    // Only a progress notification vouches for the revision in its header: others may come before older events.
    if (!created)
      this.#advance(prefix, toNumber(events?.at(-1)?.kv?.mod_revision ?? header?.revision));
  }

  #advance(prefix: ByteString, revision: number): void {
    this.#told.set(prefix, Math.max(this.#told.get(prefix) ?? 0, revision));
  }

  /** Skips compacted revisions: keys deleted in them are found at the next start, which compares all keys. */
  #canceled(
    prefix: ByteString,
    { compact_revision, cancel_reason }: pb.WatchResponse,
  ): SyncerError {
    this.#advance(prefix, toNumber(compact_revision) - 1);
    return toSyncerError(new Error(`the watch was cancelled: ${cancel_reason ?? ''}`));
  }
}
