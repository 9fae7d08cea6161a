import { addAbortListener } from 'node:events';
import type { ServiceError } from '@grpc/grpc-js';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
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

/**
 * Deleted keys are collected for this long, so that keys that vanish together are restored
 * together.
 */
const COLLECT_MS = 1_000;
const MAX_DELAY_MS = 2_000;

interface KeyRestorerOptions {
  readonly client: Pick<EtcdClient, 'watch' | 'endpoint' | 'dropToken'>;
  readonly filter: KeyFilter;
  /** Returns true if the source currently has the key. */
  readonly existsAtSource: (key: ByteString) => boolean;
  /** Repairs keys at the destination. May throw REPAIR_NOT_NOW, in which case it is retried. */
  readonly repair: (keys: readonly ByteString[]) => Promise<unknown>;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Watches the destination for replicated keys that vanish although the source still has them, and
 * writes them again. This is needed when replicating a service registry. A service that also
 * registers directly at the destination binds the same key to its own lease there, and the key is
 * deleted when that lease ends.
 */
export class KeyRestorer {
  readonly #options: KeyRestorerOptions;
  /** Destination keys that wait to be restored. */
  readonly #deleted = new Set<ByteString>();
  /** For each prefix, the revision up to which its watch has reported all deletes. */
  readonly #watchedRevisions: Map<ByteString, number>;

  /** @param revision the destination's revision up to which no key is missing */
  constructor(options: KeyRestorerOptions, revision: number) {
    this.#options = options;
    this.#watchedRevisions = new Map(
      options.filter.destinationPrefixes.map(prefix => [prefix, revision]),
    );
  }

  /** Watches for deleted keys and restores them until the signal is aborted. */
  async run(): Promise<void> {
    const { filter, signal } = this.#options;
    const watches = filter.destinationPrefixes.map(prefix => this.#watch(prefix));
    while (!signal.aborted) {
      await pause(COLLECT_MS, signal).catch(() => undefined);
      await this.#restore();
    }
    await Promise.all(watches);
  }

  async #restore(): Promise<void> {
    const { filter, existsAtSource, repair, logger } = this.#options;
    const keys = [...this.#deleted].filter(key => existsAtSource(filter.unmap(key)));
    if (keys.length === 0) {
      this.#deleted.clear();
      return;
    }
    try {
      await repair(keys);
      for (const key of keys) this.#deleted.delete(key);
    } catch (error) {
      logger.debug({ reason: toSyncerError(error).message }, 'could not restore deleted keys yet');
    }
  }

  async #watch(prefix: ByteString): Promise<void> {
    const { logger, signal } = this.#options;
    await retry(() => this.#watchOnce(prefix), {
      logger,
      signal,
      what: 'watch the standby for deleted keys',
      isPermanent: () => false,
      maxDelayMs: MAX_DELAY_MS,
    }).catch(() => undefined);
  }

  async #watchOnce(prefix: ByteString): Promise<never> {
    const { client, signal } = this.#options;
    const stream = await client.watch({
      ...keysUnder(prefix),
      start_revision: (this.#watchedRevisions.get(prefix) ?? 0) + 1,
      progress_notify: true,
      filters: [pb.WatchCreateRequest.FilterType.NOPUT],
    });
    const { endpoint } = client;
    using _abort = addAbortListener(signal, () => stream.cancel());
    try {
      return await new Promise<never>((_, reject) => {
        stream.on('data', (response: pb.WatchResponse) => {
          if (response.canceled) reject(this.#onCanceled(prefix, response));
          else this.#onResponse(prefix, response);
        });
        stream.on('error', (error: ServiceError) => {
          reject(fromGrpcError(error, 'Watch/Watch', endpoint, 'destination'));
        });
        stream.on('end', () => reject(new Error('the watch ended')));
      });
    } finally {
      stream.cancel();
    }
  }

  #onResponse(prefix: ByteString, { created, events, header }: pb.WatchResponse): void {
    const { filter, existsAtSource } = this.#options;
    for (const { kv } of events ?? []) {
      const key = toByteString(kv?.key ?? EMPTY_BYTES);
      // Ignore replicated deletes: their keys are already gone at the source.
      if (filter.isTarget(key) && existsAtSource(filter.unmap(key))) this.#deleted.add(key);
    }
    // The header's revision is safe only in a progress notification. Other responses may be
    // followed by older events.
    if (!created)
      this.#advance(prefix, toNumber(events?.at(-1)?.kv?.mod_revision ?? header?.revision));
  }

  #advance(prefix: ByteString, revision: number): void {
    this.#watchedRevisions.set(prefix, Math.max(this.#watchedRevisions.get(prefix) ?? 0, revision));
  }

  /**
   * Skips compacted revisions. Keys deleted in them are found at the next start, which compares all
   * keys.
   */
  #onCanceled(
    prefix: ByteString,
    { compact_revision, cancel_reason }: pb.WatchResponse,
  ): SyncerError {
    this.#advance(prefix, toNumber(compact_revision) - 1);
    // etcd reports an expired token, or another cluster's, in this way and not as the call's status.
    this.#options.client.dropToken();
    return new SyncerError('DEST_REFUSED', `the watch was cancelled: ${cancel_reason ?? ''}`);
  }
}
