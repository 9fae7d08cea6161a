import { toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { KEYS_PER_WRITE } from '../../promotion/restarts.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { isCompacted } from '../../etcd/client/is-compacted.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import type { RevisionWork, WriteRates } from './facts.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import { RevisionBump } from './revision-bump.ts';
import { isSmallWork, MAX_OFFERED_DELAY_SECONDS } from './revisions.ts';
import { rewriteStaleKeys, type StaleKeysOptions, staleKeys } from './stale-keys.ts';

/** No etcd commits more single writes per second. */
const MAX_WRITE_RATE = 100_000;

/** Called with the amount done so far, and the total. */
export type OnProgress = (done: number, total: number) => void;

/** What is known about the keys at the source. */
type SourceKeys = Pick<StaleKeysOptions, 'sourceRevision' | 'sourceRevisionOf' | 'bytesOf'>;

interface PromotionRevisionsOptions {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  readonly sourceKeys: SourceKeys;
  readonly config: DestinationConfig;
  readonly checkpointKey: ByteString;
  readonly mayCompact: boolean;
  /** See `BumpOptions`. */
  readonly isNearQuota?: (() => Promise<boolean>) | undefined;
  readonly onProgress: OnProgress;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * In mirror mode the destination numbers its revisions independently, but clients that switch to it
 * still hold revisions of the source. So that none of those means different data here, a promotion
 * raises the destination's revision above the source's, and rewrites "stale" keys, whose mod
 * revision a client could mistake for one from the source.
 *
 * Methods throw DEST_CHECKPOINT_LOST if the checkpoint key disappears.
 */
export class PromotionRevisions {
  readonly #options: PromotionRevisionsOptions;
  readonly #bump: RevisionBump;

  constructor(options: PromotionRevisionsOptions) {
    this.#options = options;
    const { bulk: client } = options.client;
    this.#bump = new RevisionBump({ ...options, client });
  }

  /** Measures the destination's write rates with at most this many requests. Changes nothing. */
  async measure(requests: number): Promise<WriteRates> {
    const revisions = await this.#bump.measure(requests);
    return { revisions, keys: KEYS_PER_WRITE * revisions };
  }

  /**
   * Estimates the work needed to move the destination past revision `target`. Changes nothing.
   *
   * @param limitSeconds if rewriting all keys would take longer than this, they are only counted,
   *   not examined individually
   */
  async estimate(target: number, limitSeconds: number): Promise<RevisionWork> {
    const { createRevision, revision } = await this.#readCheckpoint();
    const revisions = Math.max(0, target + 1 - revision);
    const hasOldRevisions =
      revisions === 0 && !this.#bump.keepsHistory && (await this.#hasRevision(target + 1));
    // No key is stale if etcd-syncer created its checkpoint key above the target. Every key that it
    // wrote has a later revision, and those that it did not write were already equal to the
    // source's.
    if (createRevision > target) return { revisions, keys: 0, hasOldRevisions, rates: undefined };
    const keys = await this.#countKeys();
    const rates = isSmallWork({ revisions, keys })
      ? undefined
      : await this.measure(revisions + keys);
    const exceedsLimit = rates !== undefined && keys > limitSeconds * rates.keys;
    if (revisions > 0 || exceedsLimit) return { revisions, keys, hasOldRevisions, rates };
    let stale = 0;
    for await (const page of staleKeys(target, this.#keyOptions())) stale += page.length;
    return { revisions, keys: stale, hasOldRevisions, rates };
  }

  /** Like `estimate`, but a missing read permission is an error only if the revision must be raised. */
  async estimateFor(
    { bumpMargin, bumpLimit, dryRun }: PromotionRequest,
    target: number,
    logger: Logger,
  ): Promise<RevisionWork | undefined> {
    try {
      const mayRuleOut = !dryRun && bumpMargin === undefined;
      const hopeless = mayRuleOut ? await this.#workBeyond(target, bumpLimit) : undefined;
      return hopeless ?? (await this.estimate(target, bumpLimit));
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (bumpMargin !== undefined || code !== 'DEST_PERMISSION') throw error;
      logger.warn({ code, reason: message }, "leaving the standby's revision unchanged");
      return undefined;
    }
  }

  /** Returns true if this many more revisions can be written within `seconds`. */
  async canWriteWithin(revisions: number, seconds: number): Promise<boolean> {
    if (isSmallWork({ revisions, keys: 0 })) return true;
    return revisions <= seconds * (await this.measure(revisions)).revisions;
  }

  /** Raises the revision above `target`. */
  async raise(permit: Permit<'promotion'>, target: number): Promise<void> {
    await this.#bump.raise(permit.writer(this.#options.client), target);
  }

  /** Rewrites the stale keys with revisions up to `target`, and compacts the earlier history. */
  async rewriteKeys(permit: Permit<'promotion'>, target: number): Promise<void> {
    const { client, onProgress } = this.#options;
    const { createRevision } = await this.#readCheckpoint();
    if (createRevision > target) return;
    const writer = permit.writer(client);
    const total = await this.#countKeys();
    await rewriteStaleKeys(
      writer,
      target,
      this.#keyOptions(),
      done => onProgress(done, total),
      () => this.#bump.makeRoom(writer),
    );
    if (!this.#bump.keepsHistory) await this.#bump.compact(writer);
  }

  /**
   * Returns a lower bound of the work if even that exceeds the limit. Clients then need not wait for
   * the keys to be counted and the write rate to be measured.
   */
  async #workBeyond(target: number, limitSeconds: number): Promise<RevisionWork | undefined> {
    const revisions = target + 1 - (await this.#readCheckpoint()).revision;
    if (revisions <= Math.max(limitSeconds, MAX_OFFERED_DELAY_SECONDS) * MAX_WRITE_RATE)
      return undefined;
    const rates = { revisions: MAX_WRITE_RATE, keys: KEYS_PER_WRITE * MAX_WRITE_RATE };
    return { revisions, keys: 0, hasOldRevisions: false, rates };
  }

  #keyOptions(): StaleKeysOptions {
    const { client, filter, config, sourceKeys, retry, signal } = this.#options;
    return { client, filter, maxTxnOps: config.maxTxnOps, ...sourceKeys, retry, signal };
  }

  /** Returns the create revision of the checkpoint key, and the destination's current revision. */
  async #readCheckpoint(): Promise<{ readonly createRevision: number; readonly revision: number }> {
    const { client, checkpointKey, retry } = this.#options;
    const request = { key: fromByteString(checkpointKey) };
    const { kvs, header } = await retry('read the checkpoint', () => client.range(request));
    return {
      createRevision: toNumber(kvs?.[0]?.create_revision),
      revision: toNumber(header?.revision),
    };
  }

  /** Returns true if a client can still read at this revision, or watch from it. */
  async #hasRevision(revision: number): Promise<boolean> {
    const { client, checkpointKey, retry } = this.#options;
    const read = (): Promise<boolean> =>
      isCompacted(client, fromByteString(checkpointKey), revision);
    return !(await retry('check whether an old revision is compacted', read));
  }

  /** Counts all keys under the destination prefixes, including those of other writers. */
  async #countKeys(): Promise<number> {
    const { client, filter, retry } = this.#options;
    let keys = 0;
    for (const prefix of filter.destinationPrefixes) {
      keys += await retry('count the keys', () => countKeys(client, prefix));
    }
    return keys;
  }
}

export function sourceKeysOf({ destination, storage }: PromotionPipeline): SourceKeys {
  const { filter, writer } = destination;
  const { confirmed, confirmedReader: state } = storage.state;
  // A local state that is behind the destination does not know the latest source revisions of its
  // keys.
  const isStateCurrent = confirmed.index >= (writer.checkpoint?.index ?? Number.POSITIVE_INFINITY);
  return {
    sourceRevision: state.revision,
    sourceRevisionOf: key => (isStateCurrent ? state.getKeyHead(key)?.modRevision : undefined),
    bytesOf: key => key.length + (state.getKey(filter.unmap(key))?.value.length ?? 0),
  };
}
