import type { InheritedLeases } from '../../client-apps/inherited-leases/inherited-leases.ts';
import type { InheritedLeasesStatus } from '../../client-apps/inherited-leases/status.ts';
import { isDiskFull, toSyncerError } from '../../base/errors/errors.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import type { HaStatus } from '../../status/ha-status.ts';
import { isFatal } from '../../learner/ha/passive-errors.ts';
import { openSource } from '../../learner/membership/source-access.ts';
import { openLearnerStorage } from '../../learner/storage.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { ClusterIds } from '../../server/same-clusters.ts';
import { EMPTY_STATUS, type ModeStatus } from '../../server/status/build-status.ts';
import { MIN_BALLAST_BYTES } from '../../storage/data-dir/ballast.ts';
import { closeStorage, runThenClose, type Storage } from '../../storage/data-dir/storage.ts';
import { formatId } from '../../transport/peer-http.ts';
import { Feed } from '../ha/feed.ts';
import { FeedFollower } from '../ha/follower.ts';
import { isMarkedPromoted, markStandbyPromoted } from '../records/end-markers.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { endReasonOf, type PromotionToUndo, type UndoRecord } from '../records/undo-record.ts';
import { BaseSnapshot } from './base.ts';
import type { BaseOffer } from './base-route.ts';
import { fromHistory, fromOwner } from './base-suppliers.ts';
import { hasMovedOn, undoTargetOf } from './evidence.ts';
import { inheritedLeases } from './leases.ts';
import { isOwner, ownInstance } from './owner.ts';
import { needsReopening, Receiver } from './receiver.ts';
import { Reserves } from './reserves.ts';

const FOLLOW_RETRY_MS = 100;
const REOPEN_MS = 500;

interface Parts {
  readonly storage: Storage;
  readonly base: BaseSnapshot;
  /** The owner has the first three, and the other instances the last. */
  readonly receiver?: Receiver;
  readonly feed?: Feed;
  readonly leases?: InheritedLeases;
  readonly follower?: FeedFollower;
}

/**
 * Performs the `rehearsing` role: keeps the source's data on this instance's disk, as a base and the
 * log after it. The owner receives that log from the source, and the other instances from the owner.
 */
export class Protection {
  readonly reserves: Reserves;
  readonly #context: ModeContext;
  readonly #promotion: PromotionToUndo;
  readonly #owner: UndoRecord['owner'];
  readonly #currentRecord: () => UndoRecord | undefined;
  readonly #instances: InstanceList;
  #parts: Parts | undefined;

  constructor(
    context: ModeContext,
    promotion: PromotionToUndo,
    owner: UndoRecord['owner'],
    currentRecord: () => UndoRecord | undefined,
    instances: InstanceList,
  ) {
    this.#context = context;
    this.#promotion = promotion;
    this.#owner = owner;
    this.#currentRecord = currentRecord;
    this.#instances = instances;
    this.reserves = new Reserves(context, () => this.#parts?.storage.snapshots.find()?.file);
  }

  /** True if a failover on this instance would have the source's data. */
  get hasBase(): boolean {
    return this.#parts?.base.index !== undefined;
  }

  /** True unless the base may be a snapshot of the source, which can lack writes that the standby has. */
  get hasFirstBase(): boolean {
    const { index } = this.#parts?.base ?? {};
    return index !== undefined && index <= (this.#promotion.endedAt ?? index);
  }

  get isReceiving(): boolean {
    return this.#parts?.receiver?.isFollowing === true;
  }

  get leases(): InheritedLeasesStatus | undefined {
    return this.#parts?.leases?.status;
  }

  get clusters(): ClusterIds {
    return { source: this.#promotion.source, destination: this.#promotion.standby };
  }

  get status(): ModeStatus {
    const { storage, base, receiver } = this.#parts ?? {};
    const { lastIndex = 0, durableIndex = 0, sizeBytes = 0, hardState } = storage?.log ?? {};
    const { source, standby } = this.#promotion;
    return {
      phase: isOwner(this.#context.config, this.#owner) ? 'rehearsing' : 'passive',
      source: receiver?.status ?? { ...EMPTY_STATUS.source, cluster_id: formatId(source) },
      positions: {
        ...EMPTY_STATUS.positions,
        received: lastIndex,
        committed: hardState?.commit ?? 0,
        durable: durableIndex,
      },
      destination: { ...EMPTY_STATUS.destination, cluster_id: formatId(standby) },
      log_bytes: sizeBytes,
      log_full: base?.isLogFull === true,
      ...(this.#context.config.ha && { ha: this.#haStatus }),
    };
  }

  feedOf(sourceId: bigint): Feed | undefined {
    return sourceId === this.#promotion.source ? this.#parts?.feed : undefined;
  }

  baseOf(sourceId: bigint): BaseOffer | undefined {
    if (sourceId !== this.#promotion.source || this.#parts === undefined) return undefined;
    const base = this.hasBase ? this.#parts.storage.snapshots.find() : undefined;
    return { base, isRenewing: this.#parts.base.isRenewing };
  }

  /** Returns if the role has to start again. */
  async run(): Promise<void> {
    try {
      await using _ = this.reserves.start();
      await this.#protect().catch((error: unknown) => this.#surviveFailedWrite(error));
    } finally {
      if (endReasonOf(this.#currentRecord()).kind !== 'rehearsal')
        await this.#context.config.dataDir.ballast.release();
    }
  }

  /** A failover needs this process. Once it is open again, the log stays within the disk's space. */
  async #surviveFailedWrite(thrown: unknown): Promise<void> {
    const { config, errors, signal } = this.#context;
    const error = toSyncerError(thrown);
    if (!needsReopening(error)) throw thrown;
    errors.report(error);
    await pause(REOPEN_MS, signal);
    const { ballast } = config.dataDir;
    if (isDiskFull(error) && (await ballast.size()) > MIN_BALLAST_BYTES / 2)
      await ballast.makeRoom();
  }

  async #protect(): Promise<void> {
    const context = this.#context;
    const { config, logger, errors } = context;
    const { dataDir } = config;
    if (!(await isMarkedPromoted(dataDir))) await markStandbyPromoted(dataDir);
    using source = await openSource(context, error => void errors.record(error));
    const storage = await openLearnerStorage(context, this.#promotion.source);
    const end = new AbortController();
    const signal = AbortSignal.any([context.signal, end.signal]);
    const keep = async (
      isFollowing: () => boolean,
      parts: Omit<Parts, 'storage' | 'base'>,
      follow: () => Promise<void>,
    ): Promise<void> => {
      const owner = { url: this.#owner.url, sourceId: this.#promotion.source, signal };
      const suppliers = [fromHistory(context, storage.log, source.client)];
      if (parts.follower !== undefined) suppliers.push(fromOwner(context, owner));
      const base = new BaseSnapshot(context, {
        source,
        sourceId: owner.sourceId,
        storage,
        suppliers,
        isFollowing,
        isLogAtLeader: () => parts.receiver?.isLogAtLeader === true,
        signal,
      });
      this.#parts = { storage, base, ...parts };
      const tasks = [base.keep(), follow()];
      const renewing = parts.leases?.run(signal);
      await Promise.race(tasks).finally(async () => {
        end.abort();
        parts.feed?.close();
        await Promise.allSettled([...tasks, renewing]);
        this.#parts = undefined;
      });
    };
    const work = (): Promise<void> => {
      if (!isOwner(config, this.#owner)) {
        const follower = new FeedFollower(context, storage, this.#promotion.source, true);
        const copy = (): Promise<void> => this.#copy(follower, signal);
        return keep(() => follower.status.warm, { follower }, copy);
      }
      const feed = new Feed({ log: storage.log, dataDir, logger });
      const promotion = this.#promotion;
      const isOutdated = (): Promise<boolean> =>
        hasMovedOn(context, undoTargetOf(promotion, this.#currentRecord()));
      const receiver = new Receiver(context, {
        source,
        storage,
        promotion,
        feed,
        instances: this.#instances,
        isOutdated,
        signal,
      });
      const isFollowing = (): boolean => receiver.isFollowing;
      const record = this.#currentRecord;
      const leases = inheritedLeases(context, { source, storage, record, receiver, isOutdated });
      return keep(isFollowing, { receiver, feed, leases }, () => receiver.run());
    };
    await runThenClose(work, () => closeStorage(storage), logger);
  }

  get #haStatus(): HaStatus {
    const { feed, follower } = this.#parts ?? {};
    const { config } = this.#context;
    const common = { replica: ownInstance(config).name, takeovers: 0, writer: this.#owner };
    if (isOwner(config, this.#owner))
      return { role: 'writer', ...common, passive_instances: feed?.followerCount ?? 0 };
    const passive = follower && { ...follower.status, lacks_entries: !this.hasBase };
    return { role: 'passive', ...common, ...(passive && { passive }) };
  }

  async #copy(follower: FeedFollower, signal: AbortSignal): Promise<void> {
    let reported = '';
    const follow = async (): Promise<void> => {
      try {
        await follower.follow(this.#owner.url, signal, { standbyId: this.#promotion.standby });
      } catch (thrown) {
        if (signal.aborted) return;
        const error = toSyncerError(thrown);
        if (isFatal(error.code)) throw error;
        if (error.code !== 'PASSIVE_WAITING' && error.message !== reported)
          this.#context.errors.report(error);
        reported = error.message;
      }
    };
    await repeat(follow, FOLLOW_RETRY_MS, signal);
  }
}
