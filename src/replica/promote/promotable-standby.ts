import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { untilAborted } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { ClientStreams } from '../../mirror/source/database-sizes.ts';
import { countWrites } from '../../sources/raft/late-writes.ts';
import type { LearnerMembership } from '../../sources/raft/learner-member.ts';
import { removeLearner } from '../../sources/raft/remove-learner.ts';
import { requestId } from '../../sources/raft/request-id.ts';
import type { SourceAccess } from '../../sources/raft/source-access.ts';
import type { SourceLink } from '../../sources/raft/source-link.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { makePromotionDurable } from '../adoption/adopter.ts';
import { encodePromotionMark } from '../cluster/promotion-mark.ts';
import type { StandbyCluster } from '../cluster/standby-cluster.ts';
import type { Problem } from '../core/readiness.ts';
import {
  clearNoSpace,
  estimateLostRevisions,
  type LostRevisions,
  type SourceAlarms,
  skipRevisions,
} from '../core/skip-revisions.ts';
import type { Feed } from '../ha/feed.ts';
import { ClientPorts, type ClientPortsOptions, hasCorruptAlarm } from '../peer/client-ports.ts';
import type { HashChecker } from '../readiness/hash-checker.ts';
import type { Readiness } from '../readiness/readiness.ts';
import { markStandbyPromoted } from '../records/end-markers.ts';
import { type PromotionFacts, storePromotionFacts } from '../records/promotion-facts.ts';
import { READ_INDEX_TIMEOUT_MS } from '../seeding/snapshot-supply.ts';
import type { WatchReset } from '../seeding/watch-reset.ts';
import { CLIENT_WRITES, type DirectWrite, type DirectWrites } from '../session/direct-writes.ts';
import type { TransferOptions } from '../session/leader-steps.ts';
import type { StandbyNode } from '../session/standby-node.ts';
import type { Promotable } from './promotion.ts';

const FAILURE_CHECK_MS = 250;

/** The parts of a replica session that a promotion uses. */
interface SessionParts {
  readonly source: SourceAccess;
  readonly learner: LearnerMembership;
  readonly cluster: StandbyCluster;
  readonly log: SegmentedLog;
  /** True if the session runs without a connection to the source. */
  readonly isOffline: boolean;
  readonly link: SourceLink;
  readonly node: StandbyNode;
  readonly hashes: HashChecker;
  readonly readiness: Readiness;
  readonly directWrites: DirectWrites;
  readonly watchReset: WatchReset;
  readonly clientPorts: ClientPortsOptions;
  /** The members whose client writes are forwarded to the source. */
  readonly forwarders: readonly bigint[];
  /** Aborted when the session ends. */
  readonly ended: AbortSignal;
  /**
   * Aborted when the standby has removed the last of the members that etcd-syncer impersonates (its
   * virtual members), which completes the leadership transfer.
   */
  readonly removed: AbortSignal;
  /** undefined without --ha. */
  readonly feed: Feed | undefined;
}

/**
 * Carries out the steps of a promotion on a running `ReplicaSession`. promotion.ts decides their
 * order, and its `Promotable` documents each method. `link` is etcd-syncer's side as a learner of
 * the source, and `node` is its side as the leader of the standby.
 */
export class PromotableStandby implements Promotable {
  readonly #context: Context;
  readonly #parts: SessionParts;
  #revisionAtEnd: number | undefined;
  /** The last revision read from the source, and a commit index that includes it. */
  #sourceReading: { revision: number; index: Promise<number | undefined> } | undefined;
  readonly #disconnection = new AbortController();
  #hasMarked = false;
  /** See `PromotionFacts`. Kept here too, in case it could not be stored. */
  #uncommittedEntries = 0;

  constructor(context: Context, parts: SessionParts) {
    this.#context = context;
    this.#parts = parts;
    if (parts.isOffline) this.#disconnection.abort();
  }

  /** Aborted once the learner has given up on the source, and so cannot propose its own removal. */
  get disconnected(): AbortSignal {
    return this.#disconnection.signal;
  }

  get clusterId(): bigint {
    return this.#parts.learner.clusterId;
  }

  get members(): readonly string[] {
    return this.#parts.cluster.real.flatMap(({ peerUrls }) => peerUrls);
  }

  get silentMs(): number | undefined {
    return this.#parts.link.silentMs;
  }

  get received(): number {
    return this.#parts.link.node.received;
  }

  get committed(): number {
    return this.#parts.link.node.commit;
  }

  get confirmed(): number {
    return this.#parts.node.leader.confirmed;
  }

  get confirmedByAll(): number {
    return this.#parts.node.leader.confirmedByAll;
  }

  get forwardsWrites(): boolean {
    return this.#context.config.forwardWrites;
  }

  get revisionAtEnd(): number | undefined {
    return this.#revisionAtEnd;
  }

  get isLeading(): boolean {
    return this.#parts.node.leader.isLeading;
  }

  get hasQuorum(): boolean {
    const { members } = this.#parts.node.leader;
    return members.filter(({ state }) => state !== 'away').length > members.length / 2;
  }

  get hasCompleteLog(): boolean {
    const { requiredSourceIndex } = this.#parts.node.leader;
    return requiredSourceIndex !== undefined && requiredSourceIndex <= this.#parts.log.lastIndex;
  }

  get isMajorityCaughtUp(): boolean {
    return this.#parts.node.leader.isMajorityCaughtUp;
  }

  get areAllCaughtUp(): boolean {
    return this.#parts.node.leader.areAllCaughtUp;
  }

  get hasEndedReplication(): boolean {
    return this.#parts.node.leader.hasEndedReplication;
  }

  get endedAt(): number | undefined {
    return this.#parts.node.leader.endedAt;
  }

  /** True once this session has committed the promotion's mark (cluster/promotion-mark.ts). */
  get hasMarked(): boolean {
    return this.#hasMarked;
  }

  get watchResetFailure(): string | undefined {
    return this.#parts.watchReset.failure;
  }

  get problems(): readonly Problem[] {
    return this.#parts.readiness.problems;
  }

  async proveReady(signal: AbortSignal): Promise<readonly Problem[]> {
    return await this.#parts.readiness.prove('majority', signal);
  }

  async prepareFailback(): Promise<void> {
    const virtualUrls = this.#parts.cluster.virtual.flatMap(({ peerUrls }) => peerUrls);
    // An attempt that crashed may already have sent its uncommitted entries to the members.
    await storePromotionFacts(this.#context, ({ uncommittedEntries }) => ({
      virtualUrls,
      uncommittedEntries,
    }));
  }

  async readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#parts.link.readIndex(timeoutMs, signal);
  }

  async writesAfter(index: number): Promise<number | undefined> {
    // Before replication ends, a revoke may just be a lease expiring. Afterwards the standby misses
    // it whatever its cause, so it counts.
    const kinds = this.hasEndedReplication
      ? new Set([...CLIENT_WRITES, 'lease-revoke' as const])
      : CLIENT_WRITES;
    return await countWrites(this.#parts.log, index, this.#parts.forwarders, kinds);
  }

  async lastDirectWrite(): Promise<DirectWrite | undefined> {
    await this.#parts.directWrites.scan();
    return this.#parts.directWrites.last;
  }

  async clientStreams(): Promise<ClientStreams> {
    return await this.#parts.source.sizes.clientStreams(this.#parts.link.members);
  }

  async sourceRevision(): Promise<number> {
    const { client } = this.#parts.source;
    if (client === undefined)
      throw new SyncerError('INTERNAL', 'no client is configured for the source');
    const readable = utf8ToByteString(this.#context.config.checkpointPrefix);
    const { revision } = await readHeader(client, readable);
    // It rejects only when the session ends.
    const index = this.readIndex(READ_INDEX_TIMEOUT_MS, this.#parts.ended).catch(() => undefined);
    this.#sourceReading = { revision, index };
    return revision;
  }

  async standbyRevision(): Promise<number> {
    return await this.#parts.hashes.highestRevision();
  }

  async hasCorruptAlarm(): Promise<boolean> {
    using ports = new ClientPorts(this.#context, this.#parts.clientPorts);
    return await hasCorruptAlarm((await ports.find()).flat());
  }

  async waitForProgress(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { node, ended } = this.#parts;
    // A session that has failed makes no progress, and its error says why.
    if (ended.reason instanceof SyncerError) throw ended.reason;
    await node.stepped.next(signal, Math.min(timeoutMs, FAILURE_CHECK_MS));
  }

  holdWrites(): void {
    this.#parts.node.holdWrites();
  }

  releaseWrites(): void {
    this.#parts.node.releaseWrites();
  }

  async endReplication(
    isSourceLost: boolean,
    signal: AbortSignal,
  ): Promise<LostRevisions | undefined> {
    if (isSourceLost && !this.isLeading) await this.#disconnect();
    const lost = isSourceLost ? await this.#lostRevisions() : undefined;
    await this.#parts.node.promotion.end(
      lost?.skipped ?? 0,
      AbortSignal.any([signal, this.#parts.ended]),
    );
    return lost;
  }

  async transferLeadership(signal: AbortSignal, options?: TransferOptions): Promise<void> {
    const { node, ended, removed, feed, cluster, learner } = this.#parts;
    // If the session fails, the remaining steps are abandoned. The next process resumes them from
    // the leader's record on disk.
    const running = AbortSignal.any([signal, ended]);
    const until = AbortSignal.any([running, removed]);
    const { logger } = this.#context;
    try {
      const what = 'skip revisions';
      const skip = (count: number): Promise<readonly Uint8Array[]> =>
        retry(() => this.#skipRevisions(count), { logger, signal: until, what });
      if (feed !== undefined) {
        await node.promotion.commitFirst(
          () => encodePromotionMark(cluster, learner.clusterId),
          until,
          options?.stragglerMs,
        );
        this.#hasMarked = true;
      }
      await node.promotion.skipRevisions(skip, until);
      await node.promotion.resetWatches(until);
      await node.promotion.transferLeadership(() => clearNoSpace(this.#alarms), until, options);
      await untilAborted(until);
      if (!removed.aborted) running.throwIfAborted();
    } catch (error) {
      // Being removed is not a failure: an earlier process removed the virtual members, but the
      // members queried at startup had not applied that yet.
      if (!removed.aborted || signal.aborted) throw error;
    }
    await makePromotionDurable({ cluster, http: this.#parts.clientPorts.http, logger }, running);
  }

  async removeLearner(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { learner, link, watchReset } = this.#parts;
    const reading = this.#sourceReading;
    const isReplicated =
      ((await reading?.index) ?? Number.POSITIVE_INFINITY) <= (this.endedAt ?? 0);
    if (reading !== undefined && isReplicated)
      await this.#storeCommonRevision(() => reading.revision);
    const isRemoved = this.disconnected.aborted
      ? await removeLearner(this.#context, learner).then(
          () => true,
          () => false,
        )
      : await link.leave(timeoutMs, signal);
    await watchReset.clear();
    // Write the marker last: until it exists, a restart repeats every unfinished step.
    await markStandbyPromoted(this.#context.config.dataDir);
    await this.#parts.feed?.shareFiles();
    return isRemoved;
  }

  /**
   * Stops receiving from the source, and treats the whole local log as committed. An earlier
   * process may have sent all of it to the members and crashed before it recorded the source's
   * commit index.
   */
  async #disconnect(): Promise<void> {
    const { isOffline, link, node, log } = this.#parts;
    this.#disconnection.abort();
    if (!isOffline) {
      await link.transport.stop();
      await link.node.stop();
    }
    this.#uncommittedEntries = Math.max(0, log.lastIndex - link.node.commit);
    if (this.#uncommittedEntries > 0)
      await storePromotionFacts(this.#context, stored => ({
        ...stored,
        uncommittedEntries: this.#countUncommitted(stored),
      }));
    node.committed(log.lastIndex);
  }

  /**
   * Estimates the lost revisions from the source's last write rate, or from the stored rate if this
   * process never reached the source.
   */
  async #lostRevisions(): Promise<LostRevisions> {
    const { rate, msSinceCaughtUp } = this.#parts.link.leaderCommit;
    if (msSinceCaughtUp !== undefined) return estimateLostRevisions(rate, msSinceCaughtUp / 1_000);
    const { lastCaughtUp } = this.#context.config.dataDir;
    const sinceMs = (await lastCaughtUp.sinceMs()) ?? 0;
    return estimateLostRevisions(await lastCaughtUp.rate(), sinceMs / 1_000);
  }

  async #skipRevisions(count: number): Promise<readonly Uint8Array[]> {
    const { config, logger } = this.#context;
    const revision = await this.standbyRevision();
    this.#revisionAtEnd = revision;
    await this.#storeCommonRevision(stored => revision - this.#countUncommitted(stored));
    logger.info({ revision, count }, 'skipping revisions that the source may have issued');
    const key = Buffer.from(`${config.checkpointPrefix}revision`);
    return skipRevisions({ count, revision, key, ...this.#alarms });
  }

  #countUncommitted(stored: PromotionFacts): number {
    return Math.max(this.#uncommittedEntries, stored.uncommittedEntries ?? 0);
  }

  /** @param revisionOf returns a revision that the source committed and the standby received */
  async #storeCommonRevision(revisionOf: (stored: PromotionFacts) => number): Promise<void> {
    await storePromotionFacts(this.#context, stored => ({
      ...stored,
      commonRevision: Math.max(revisionOf(stored), stored.commonRevision ?? 0),
    }));
  }

  get #alarms(): SourceAlarms {
    const { link, cluster } = this.#parts;
    const sourceMembers = link.members.map(({ id }) => id);
    return { sourceMembers, requestId: () => requestId(cluster.virtual[0].id) };
  }
}
