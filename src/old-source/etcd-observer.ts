import { errorText, SyncerError } from '../base/errors/errors.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { required } from '../base/util/required.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { OldSourceStatus } from '../status/old-source-status.ts';
import { LOGIN_RETRY_MS } from '../etcd/client/auth-token.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { toId } from '../etcd/client/int64.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import { timeOf } from '../server/status/figures.ts';
import { replicatedKeys } from './change.ts';
import { ChangeSaver } from './change-saver.ts';
import { ClientWrites, type WritesStart } from './client-writes.ts';
import { recordSincePromotion } from './deletions/since-promotion.ts';
import { Journal, type JournalScope } from './journal.ts';
import type { Observation, OldSourceObserver } from './monitor.ts';
import { LEADERLESS, type Probe, probe } from './probe.ts';
import {
  type PromotedCluster,
  promotedWriteTimes,
  resumeWrites,
  watchPromoted,
} from './promoted-writes.ts';
import { type PromotedWatches, WatcherCorrector } from './watchers/corrector.ts';
import { OutageTracker } from './write-fence/outage-tracker.ts';
import { WriteFencer } from './write-fence/write-fencer.ts';

const POLL_MS = 1_000;
/** etcd serves a watch that is behind at this interval. */
const CATCH_UP_MS = 100;
const REMOVAL_RETRY_MS = 30_000;

/** What a mode knows about the source that its promotion has left behind. */
export interface OldSource extends JournalScope, PromotedCluster {
  /** True if the promoted cluster is replicated to it, by whichever process. */
  readonly isStandby: (client: EtcdClient) => Promise<boolean>;
  /** Asks a cluster that serves no clients whether it lacks a quorum of real members. */
  readonly isFenced?: (signal: AbortSignal) => Promise<boolean>;
  readonly watches: PromotedWatches;
  /** The learner to remove; undefined if there is none, or it must stay for now. */
  readonly staleLearner: () => bigint | undefined;
}

/** Probes an etcd cluster, saves its changes, stops its writes, and removes etcd-syncer's learner from it. */
export class EtcdObserver implements OldSourceObserver {
  readonly #context: Context;
  readonly #source: OldSource;
  readonly #client: EtcdClient;
  readonly #saver: ChangeSaver;
  readonly #promotedWrites: ClientWrites;
  readonly #corrector: WatcherCorrector;
  readonly #probedKey: Uint8Array;
  readonly #stopped = new AbortController();
  /** Absent unless the pair covers the whole cluster. */
  readonly #fencer: WriteFencer | undefined;
  #journal: Journal | undefined;
  /** Present while the old source is below the journal's revision, which then sees no writes. */
  #restoredWrites: ClientWrites | undefined;
  #removalDueMs = 0;
  #unremovedLearner: string | undefined;

  private constructor(
    context: Context,
    source: OldSource,
    client: EtcdClient,
    writes: WritesStart,
    outages: OutageTracker | undefined,
  ) {
    const filter = keyFilterOf(context.config);
    const [prefix] = filter.sourcePrefixes;
    this.#context = context;
    this.#source = source;
    this.#client = client;
    this.#saver = new ChangeSaver(context, client);
    this.#promotedWrites = watchPromoted(context, source, writes);
    this.#fencer = outages && new WriteFencer(context, client, source, outages);
    this.#corrector = new WatcherCorrector(context, source, () => this.#journal);
    this.#probedKey = keysUnder(required(prefix, 'a replicated prefix')).key;
    void recordSincePromotion(context, source, this.#stopped.signal);
  }

  static async open(context: Context, source: OldSource): Promise<EtcdObserver> {
    if (context.config.sourceEndpoints.length === 0)
      throw new SyncerError('CONFIG_INVALID', '--source-endpoints is not set');
    const { isIdentity } = keyFilterOf(context.config);
    const outages = isIdentity ? await OutageTracker.open(context, source) : undefined;
    const client = await sourceCluster(context).connect({ clusterId: source.clusterId });
    return new EtcdObserver(context, source, client, await resumeWrites(context, source), outages);
  }

  isCurrent(): boolean {
    return this.#source.isCurrent();
  }

  async observe(signal: AbortSignal): Promise<Observation> {
    if (this.#isStandby) return { status: this.#statusOf({ state: 'standby' }), delayMs: POLL_MS };
    // Read this before the probe. If the probe then finds that the cluster is not a standby, the
    // write was a client's, and not a failback's.
    const writtenMs = this.#restoredWrites?.times.lastMs;
    const askedMs = Date.now();
    const found = await orAborted(this.#probe(signal), signal);
    if (this.isCurrent()) await this.#fencer?.update(found, askedMs, this.#promotedWrites.times);
    // A failure to save must not hide that the old source accepts writes.
    const saveError = await this.#save(found, writtenMs, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#saver.reset();
      return errorText(error);
    });
    if (this.#isStandby) return await this.observe(signal);
    if (found.revision !== undefined) await orAborted(this.#removeLearner(), signal);
    const status = { ...this.#statusOf(found), save_error: saveError };
    if (found.error?.code === 'SOURCE_UNAUTHORISED') return { status, delayMs: LOGIN_RETRY_MS };
    const isBehind =
      saveError === undefined && (status.saved?.revision ?? 0) < (found.revision ?? 0);
    return { status, delayMs: isBehind ? CATCH_UP_MS : POLL_MS };
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
    this.#promotedWrites[Symbol.dispose]();
    this.#corrector[Symbol.dispose]();
    this.#setRestored(false);
    this.#saver.reset();
    if (this.#fencer === undefined) this.#client.close();
    else void this.#fencer.settled().then(() => this.#client.close());
  }

  /**
   * Once true, this stays true. If the old source accepts writes again later, it has been promoted,
   * and that must not raise an alarm.
   */
  get #isStandby(): boolean {
    return this.#journal?.progress.isStandby === true;
  }

  async #probe(signal: AbortSignal): Promise<Probe> {
    const { isStandby, isFenced } = this.#source;
    const found = await probe(this.#client, this.#probedKey, isStandby);
    return found.state === 'unreachable' && (await isFenced?.(signal)) ? LEADERLESS : found;
  }

  /** Returns why changes are not being saved, if that is so. */
  async #save(
    { state, revision }: Probe,
    writtenMs: number | undefined,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    this.#journal ??= await Journal.open(this.#context.config.dataDir.oldSource, this.#source);
    const journal = this.#journal;
    if (state === 'standby') {
      this.#setRestored(false);
      await journal.noteStandby();
    }
    if (revision === undefined || this.#isStandby) {
      this.#saver.reset();
      return undefined;
    }
    this.#setRestored(revision < journal.progress.revision);
    if (writtenMs !== undefined) await journal.noteClientWrite(writtenMs);
    if (revision < journal.progress.revision)
      return `it is at revision ${revision}, but had reached ${journal.progress.revision}, so it was restored or has lost data`;
    await journal.noteReturn(revision);
    await this.#saver.save(journal, revision, signal);
    return journal.shortage;
  }

  #setRestored(isRestored: boolean): void {
    if (isRestored === (this.#restoredWrites !== undefined)) return;
    const { config, logger } = this.#context;
    const keys = { prefixes: keyFilterOf(config).sourcePrefixes, includes: replicatedKeys(config) };
    const borrow = async () => ({ client: this.#client, [Symbol.dispose]: () => undefined });
    this.#restoredWrites?.[Symbol.dispose]();
    this.#restoredWrites = isRestored ? new ClientWrites(logger, keys, borrow) : undefined;
  }

  /** The learner occupies what may be the cluster's only learner slot. */
  async #removeLearner(): Promise<void> {
    const { logger } = this.#context;
    const id = this.#source.staleLearner();
    if (id === undefined || performance.now() < this.#removalDueMs) return;
    const member_id = id.toString(16);
    try {
      const { members } = await this.#client.memberList();
      if (members.some(({ ID, isLearner }) => isLearner && toId(ID) === id)) {
        await this.#client.memberRemove(id);
        logger.info({ member_id }, 'removed the learner from the old primary');
      }
      this.#unremovedLearner = undefined;
      this.#removalDueMs = Number.POSITIVE_INFINITY;
    } catch (error) {
      // Another instance has just removed it.
      if (isEtcdError(error, 'member not found')) return;
      if (this.#unremovedLearner === undefined)
        logger.warn(
          { member_id, reason: errorText(error) },
          'could not remove the learner from the old primary',
        );
      this.#unremovedLearner = member_id;
      this.#removalDueMs = performance.now() + REMOVAL_RETRY_MS;
    }
  }

  #statusOf(found: Probe): OldSourceStatus {
    const { state, reason, revision } = found;
    const old = this.#journal?.progress;
    const { commonRevision, openRevision = 0 } = this.#source;
    const reached = Math.max(revision ?? 0, old?.revision ?? 0);
    const hasPassed =
      state !== 'standby' && commonRevision < openRevision && openRevision < reached;
    return {
      state,
      reason,
      revision,
      passed_revision: hasPassed ? openRevision : undefined,
      last_client_write_at: timeOf(old?.lastClientWriteMs),
      undated_write_before: timeOf(old?.undatedWriteMs),
      ...promotedWriteTimes(this.#promotedWrites),
      write_fence: this.#fencer?.statusOf(found),
      saved: this.#journal?.saved,
      watchers: this.#corrector.status,
      stale_learner: state === 'standby' ? undefined : this.#unremovedLearner,
    };
  }
}
