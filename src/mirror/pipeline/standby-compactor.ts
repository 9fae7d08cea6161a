import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { repeat } from '../../base/util/pause.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { isOpened, seedingOf } from '../../checkpoint/stage.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { RunContext } from '../../config/context.ts';
import { targetPages } from '../../etcd/paging/key-pages.ts';
import { isSessionLease } from '../../ownership/ownership.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import { type CheckpointAccess, writerOf } from '../audit/positions.ts';
import {
  describeForeignKey,
  findOtherTenant,
  POLL_MS,
  RETRY_MS,
  UsageReader,
} from './compaction-steps.ts';
import type { Destination } from './destination.ts';
import { HistoryBudget } from './history-budget.ts';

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
  readonly #usage: UsageReader;
  #checkedRevision = 0;
  #retryAtMs = 0;

  constructor(context: RunContext, pipeline: CompactedPipeline) {
    this.#context = context;
    this.#pipeline = pipeline;
    this.#usage = new UsageReader(context);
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
      const usage = { ...(await this.#usage.read(this.#pipeline.destination.client)), revision };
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

  async #compact(revision: number): Promise<void> {
    const obstacle = (await this.#findOtherTenant()) ?? (await this.#findOtherWriter());
    if (!this.#isReplicating) return;
    if (obstacle !== undefined)
      return this.#report(
        `did not compact the standby, because ${obstacle}. If it is shared, start its members with --auto-compaction-retention, and remove --compact-standby`,
      );
    if (await this.#pipeline.destination.writer.compact(revision))
      this.#context.logger.info({ revision }, 'compacted the standby');
  }

  async #findOtherTenant(): Promise<string | undefined> {
    const { client, filter, writer } = this.#pipeline.destination;
    const tenant = await findOtherTenant(client, filter, writer.checkpoint);
    if (tenant !== undefined) return tenant;
    const key = await this.#findRegistration();
    return key && describeForeignKey(key);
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

/** Returns a key that another client has written within a replicated service registry. */
export async function findDirectRegistration(
  access: CheckpointAccess,
  filter: KeyFilter,
  state: Pick<StateReader, 'getKeyHead' | 'getLease'>,
  signal: AbortSignal,
): Promise<ByteString | undefined> {
  const isReplicated = (key: ByteString, lease: bigint): boolean => {
    signal.throwIfAborted();
    return lease === 0n
      ? state.getKeyHead(filter.unmap(key)) !== undefined
      : isSessionLease(lease, filter, state);
  };
  const pages = targetPages({
    client: access.client,
    filter,
    after: '' as ByteString,
    keysOnly: false,
    retry: (_, attempt) => attempt(),
  });
  // The state may be ahead of the page, or behind it.
  for await (const page of pages)
    for (const [key, { lease, revision = 0 }] of page)
      if (!isReplicated(key, lease) && (await writerOf(access, revision)) !== 'pair') return key;
  return undefined;
}
