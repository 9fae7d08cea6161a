import { TestKeys } from '../../../client-apps/test-keys.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { filterHash } from '../../../checkpoint/checkpoint.ts';
import { ownsAllKeys } from '../../../checkpoint/scope.ts';
import { type Permit, requirePermit } from '../../../clusters/overwrite/gate.ts';
import type { Context } from '../../../config/context.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import { txnLimits } from '../../../config/txn-limits.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { toNumber } from '../../../etcd/client/int64.ts';
import { visibleLeaseIds } from '../../../etcd/client/leases.ts';
import { countKeys } from '../../../etcd/client/prefix.ts';
import { keyPages } from '../../../etcd/paging/key-pages.ts';
import { statusIfAllowed } from '../../guards/destination-health.ts';
import { LeaseKeeper } from '../../writer/leases/lease-keeper.ts';
import { LeaseScope } from '../../writer/leases/lease-scope.ts';
import { readPages, type Ttls } from '../../writer/leases/ttl-pages.ts';
import { isNearQuota } from '../kept-history.ts';
import { LeaseTtlRestorer } from '../lease-ttl-restorer.ts';
import { type OnProgress, PromotionRevisions } from '../promotion-revisions.ts';
import type { StoredRecord } from './record.ts';

interface StandbyDataOptions {
  readonly client: EtcdClient;
  readonly record: StoredRecord;
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/** One source's keys and leases, as far as they can be identified without a local state. */
export class StandbyData implements Disposable {
  readonly filter: KeyFilter;
  /** False if the destination was written with other prefixes, of which it stores only a hash. */
  readonly knowsKeys: boolean;
  readonly #context: Context;
  readonly #options: StandbyDataOptions;
  readonly #keeper: LeaseKeeper;
  #restorer: LeaseTtlRestorer | undefined;

  constructor(context: Context, options: StandbyDataOptions) {
    const { config, logger } = context;
    const { checkpoint } = options.record;
    this.#context = context;
    this.#options = options;
    this.filter = keyFilterOf({ ...config, source: checkpoint?.source ?? 'raft' });
    this.knowsKeys = [undefined, filterHash(this.filter)].includes(checkpoint?.policy.filter);
    this.#keeper = new LeaseKeeper(options.client, 0, logger, id =>
      logger.debug({ lease: id.toString(16) }, 'a lease ended before it could be renewed'),
    );
  }

  /** Throws DEST_CHECKPOINT_LOST until the record has ended replication. */
  get permit(): Permit<'promotion'> {
    const { standbyId: clusterId, checkpoint } = this.#options.record;
    return requirePermit({ kind: 'promotion', clusterId, checkpoint }, 'DEST_CHECKPOINT_LOST');
  }

  /** Also repairs the leases that an interrupted promotion was recreating. It needs the `permit`. */
  get restorer(): LeaseTtlRestorer {
    const { config } = this.#context;
    const { client, record } = this.#options;
    const scope = new LeaseScope(this.filter, record.checkpoint);
    this.#restorer ??= new LeaseTtlRestorer({
      ...this.#options,
      writer: this.permit.writer(client),
      leases: this.#keeper,
      checkpointKey: record.key,
      limits: txnLimits(config.maxTxnOps, config.maxRequestBytes, this.filter.sharesKeys),
      ownsKeys: scope.isShared ? keys => keys.every(key => scope.covers(key)) : undefined,
    });
    return this.#restorer;
  }

  /** The keys of a rehearsal's test, unless they could be another writer's. */
  get testKeys(): TestKeys | undefined {
    const { client, record, signal } = this.#options;
    const openRevision = record.rehearsal?.openRevision;
    if (!(openRevision && this.knowsKeys && ownsAllKeys(record.checkpoint))) return undefined;
    return new TestKeys({ client, filter: this.filter, ownsKeys: true, openRevision, signal });
  }

  /** With prefixes, returns only the leases of their keys. */
  async listLeases(): Promise<readonly bigint[]> {
    const { client, retry } = this.#options;
    const scan = (): Promise<Set<bigint>> => this.#leasesOfKeys();
    if (this.knowsKeys && !this.filter.isIdentity) return [...(await scan())];
    return [...(await retry('list the leases', () => visibleLeaseIds(client, scan)))];
  }

  /** Empty if the pair's leases cannot be told from those of other writers. */
  async readSourceTtls(): Promise<Ttls> {
    const { client, record, retry } = this.#options;
    if (!this.knowsKeys) return new Map();
    const pages = await retry("read the primary's TTLs", () => readPages(client, record.key));
    return new Map([...pages.values()].flatMap(page => [...page]));
  }

  /** Covers the leases that `renewLeases` has found, and returns the TTLs that they were granted. */
  async restoreTtls(ttls: Ttls, limitSeconds: number, onProgress: OnProgress): Promise<Ttls> {
    const raised = [...ttls].filter(
      ([id, ttl]) => this.#keeper.has(id) && this.#keeper.ttlOf(id, ttl) > ttl,
    );
    if (limitSeconds > 0)
      await this.restorer.restore(raised, performance.now() + limitSeconds * 1_000, onProgress);
    return this.restorer.restored;
  }

  /** Restarts the TTLs of leases, and keeps them alive until this object is disposed of. */
  async renewLeases(ids: readonly bigint[]): Promise<void> {
    for (const id of ids) if (!this.#keeper.has(id)) this.#keeper.adopt(id, 0);
    await this.#keeper.renew(ids, this.#options.signal);
  }

  async revisions(
    mayCompact: boolean,
    keepsHistory: boolean,
    onProgress: OnProgress,
  ): Promise<PromotionRevisions> {
    const { client, record, retry } = this.#options;
    const meanBytes = await retry('measure the keys', () => this.#meanKeyBytes());
    return new PromotionRevisions({
      ...this.#options,
      config: this.#context.config,
      filter: this.filter,
      checkpointKey: record.key,
      mayCompact,
      isNearQuota: keepsHistory ? () => isNearQuota(this.#context, client) : undefined,
      onProgress,
      sourceKeys: {
        sourceRevision: record.checkpoint?.revision ?? 0,
        sourceRevisionOf: () => undefined,
        bytesOf: () => meanBytes,
      },
    });
  }

  [Symbol.dispose](): void {
    this.#keeper.stop();
  }

  /** Overestimates, which only makes the rewriting of keys compact more often. */
  async #meanKeyBytes(): Promise<number> {
    const { client } = this.#options;
    let keys = 1;
    for (const prefix of this.filter.destinationPrefixes) keys += await countKeys(client, prefix);
    return toNumber((await statusIfAllowed(client))?.dbSize) / keys;
  }

  async #leasesOfKeys(): Promise<Set<bigint>> {
    const { client, retry } = this.#options;
    const pages = keyPages({
      prefixes: this.filter.destinationPrefixes,
      after: '' as ByteString,
      keysOnly: false,
      range: request => client.range(request),
      retry: attempt => retry('read keys', attempt),
      nameOf: key => (this.filter.isTarget(key) ? key : undefined),
    });
    const ids = new Set<bigint>();
    for await (const page of pages) for (const [, { lease }] of page) ids.add(lease);
    ids.delete(0n);
    return ids;
  }
}
