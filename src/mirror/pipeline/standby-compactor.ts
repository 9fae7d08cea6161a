import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { repeat } from '../../base/util/pause.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { isOpened, seedingOf } from '../../checkpoint/stage.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { RunContext } from '../../config/context.ts';
import { assumedQuota } from '../../download/transfer-limit.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import { findKeys } from '../audit/leftovers.ts';
import { ownershipOf } from '../writer/ownership.ts';
import type { Destination } from './destination.ts';
import { findDirectRegistration } from './direct-registration.ts';
import { HistoryBudget, type Usage } from './history-budget.ts';
import { readQuota } from './read-quota.ts';

const POLL_MS = 1_000;
const RETRY_MS = 30_000;
/** Before etcd 3.6, reading the quota means fetching all of a member's metrics. */
const QUOTA_MS = 60_000;

interface CompactedPipeline {
  readonly destination: Destination;
  readonly source: { readonly identity: { readonly clusterId: bigint } };
  readonly storage: LocalState;
  readonly isReady: boolean;
  readonly isBlocked: boolean;
  readonly isFrozen: boolean;
  readonly endSignal: AbortSignal;
}

/**
 * Implements --compact-standby, for as long as a pipeline writes. It compacts only at revisions that
 * the writer has committed, so even a delayed request spares the history of a later rehearsal or
 * promotion.
 */
export class StandbyCompactor {
  readonly #context: RunContext;
  readonly #pipeline: CompactedPipeline;
  readonly #budget = new HistoryBudget();
  #quota: { readonly bytes: number | undefined; readonly atMs: number } | undefined;
  #checkedRevision = 0;
  #retryAtMs = 0;

  constructor(context: RunContext, pipeline: CompactedPipeline) {
    this.#context = context;
    this.#pipeline = pipeline;
  }

  /** Never rejects. */
  async run(): Promise<void> {
    await repeat(() => this.#poll(), POLL_MS, this.#pipeline.endSignal);
  }

  /** A start and a seeding read the checkpoint's history, to tell this pair's keys from others. */
  get #isReplicating(): boolean {
    const { destination, isReady, isBlocked, isFrozen, endSignal } = this.#pipeline;
    const isSeeding = seedingOf(destination.writer.checkpoint) !== undefined;
    return isReady && !(isSeeding || isBlocked || isFrozen || endSignal.aborted);
  }

  async #poll(): Promise<void> {
    const { revision } = this.#pipeline.destination.writer;
    const isDue = revision > this.#checkedRevision && performance.now() >= this.#retryAtMs;
    if (!(isDue && this.#isReplicating)) return;
    try {
      const usage = await this.#readUsage(revision);
      const target = this.#budget.observe(usage);
      if (target !== undefined) {
        await this.#compact(target);
        this.#budget.renew(usage);
      }
      this.#checkedRevision = revision;
    } catch (error) {
      this.#retryAtMs = performance.now() + RETRY_MS;
      if (this.#isReplicating) this.#report(`could not compact the standby: ${errorText(error)}`);
    }
  }

  async #readUsage(revision: number): Promise<Usage> {
    const status = await this.#pipeline.destination.client.status();
    const atMs = performance.now();
    if (this.#quota === undefined || atMs - this.#quota.atMs >= QUOTA_MS)
      this.#quota = { bytes: await readQuota(this.#context, status), atMs };
    const bytes = toNumber(status.dbSizeInUse);
    return { revision, bytes, quotaBytes: assumedQuota({ bytes, quotaBytes: this.#quota.bytes }) };
  }

  async #compact(revision: number): Promise<void> {
    const obstacle = (await this.#findOtherTenant()) ?? (await this.#findOtherWriter());
    if (!this.#isReplicating) return;
    if (obstacle !== undefined)
      return this.#report(
        `did not compact the standby, because ${obstacle}. If it is shared, start its members with --auto-compaction-retention, and remove --compact-standby`,
      );
    try {
      await this.#pipeline.destination.client.compact(revision);
      this.#context.logger.info({ revision }, 'compacted the standby');
    } catch (error) {
      if (!isEtcdError(error, 'has been compacted')) throw error;
    }
  }

  /** A compaction covers the whole cluster, so it would take another tenant's history too. */
  async #findOtherTenant(): Promise<string | undefined> {
    const { filter, writer } = this.#pipeline.destination;
    if (!ownershipOf(filter, writer.checkpoint).keys)
      return "--on-nonempty=merge keeps other writers' keys there";
    const key = (await this.#findKeyOutsideFilter()) ?? (await this.#findRegistration());
    return key && `it has keys that are not replicated, such as ${quote(key)}`;
  }

  async #findKeyOutsideFilter(): Promise<ByteString | undefined> {
    const { client, filter } = this.#pipeline.destination;
    if (filter.isIdentity) return undefined;
    const isForeign = (key: ByteString): boolean =>
      !(filter.isTarget(key) || key.startsWith(filter.checkpointPrefix));
    const [key] = await findKeys(client, ['' as ByteString], isForeign);
    return key;
  }

  async #findRegistration(): Promise<ByteString | undefined> {
    const { destination, source, storage, endSignal } = this.#pipeline;
    const { client, filter } = destination;
    if (!filter.sharesKeys) return undefined;
    const access = {
      client,
      checkpointKey: checkpointKey(filter.checkpointPrefix, source.identity.clusterId),
    };
    return await findDirectRegistration(access, filter, storage.state.confirmedReader, endSignal);
  }

  /** Asks the cluster, because another process may have promoted it since the last write. */
  async #findOtherWriter(): Promise<string | undefined> {
    const { client, writer } = this.#pipeline.destination;
    const { checkpointPrefix } = this.#context.config;
    const { checkpoints } = await readClusterCheckpoints(client, checkpointPrefix);
    const [only, another] = checkpoints;
    if (another !== undefined) return "it has another pair's checkpoint";
    const isOwn = only?.writer === writer.checkpoint?.writer && !isOpened(only);
    return isOwn ? undefined : 'another process has promoted or claimed it';
  }

  #report(text: string): void {
    this.#context.errors.report(new SyncerError('DEST_NOT_COMPACTED', text));
  }
}
