import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Applied } from '../../../base/model/changes.ts';
import type { Position } from '../../../base/model/position.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { isExposure } from '../../../status/access-status.ts';
import type { Backlog, SourceProgress, SourceStats } from '../../../status/source-stats.ts';
import {
  type SourceSections,
  type SourceStatus,
  singlePeer,
} from '../../../status/source-status.ts';
import { PolledProgress } from '../../../server/status/progress/polled-progress.ts';
import { evaluateRevision } from '../../../watch/entry-codec.ts';
import { LeaseCache } from '../../../watch/lease-cache.ts';
import { SourceAuth } from '../../../watch/source-auth.ts';
import { SourceHistory } from '../../../watch/source-history.ts';
import { SourceQueries } from '../../../watch/source-queries.ts';
import type {
  IncomingSnapshot,
  ReplicationEnd,
  RetireResult,
  SourceConsumer,
  SourceContact,
  SourceEntries,
  SourceStream,
  StreamIdentity,
} from '../../source-api/stream.ts';
import type { RevisionEntry } from './entry-log.ts';
import { LeaseAuthPoller } from './lease-auth-poller.ts';
import { MemberCheck } from './member-check.ts';
import { retireResultOf } from './offline-source.ts';
import type { WatchResources } from './resources.ts';
import { WatchFollower } from './watch-follower.ts';

const READ_BYTES = 256 * 1024;
/** How long a promotion waits for the source's revision after replication has ended. */
const FINAL_POLL_TIMEOUT_MS = 5_000;

/**
 * Follows an etcd cluster through watches on its client port. This is the source to use when
 * etcd-syncer cannot join as a learner. `SourceStream` documents the methods.
 *
 * Events are appended to the local log as they arrive, and the pipeline reads them from there.
 * WatchFollower fills the log, evaluateRevision turns a revision into changes to the state, and
 * LeaseAuthPoller covers what produces no events.
 */
export class WatchSource implements SourceStream {
  readonly identity: StreamIdentity;
  readonly entries: SourceEntries<RevisionEntry>;
  readonly #backlog: Backlog;
  readonly #resources: WatchResources;
  readonly #consumer: SourceConsumer;
  readonly #queries: SourceQueries;
  readonly #history: SourceHistory;
  readonly #leases: LeaseCache;
  readonly #progress: PolledProgress;
  readonly #auth: SourceAuth;
  readonly #poller: LeaseAuthPoller;
  readonly #follower: WatchFollower;
  readonly #members: MemberCheck;
  #isFirstRead = true;
  #running: Promise<unknown> = Promise.resolve();

  constructor(resources: WatchResources, consumer: SourceConsumer) {
    const { context, log, client, clusterId, saveDatabase } = resources;
    const { state } = resources.local;
    this.#resources = resources;
    this.#consumer = consumer;
    this.identity = { kind: 'watch', clusterId };
    const { signal } = consumer;
    const queries = new SourceQueries(resources, signal);
    this.#queries = queries;
    const history = new SourceHistory(resources, queries, consumer);
    this.#history = history;
    this.#leases = new LeaseCache({
      client,
      retry: (what, attempt) => queries.retry(what, attempt),
    });
    const access = {
      queries,
      history,
      leases: this.#leases,
      readAuth: () => this.#poller.readAuthNow(),
      onArrival: (revision: number) => this.#progress.noteArrival(revision),
    };
    this.#follower = new WatchFollower(resources, access, consumer);
    this.#members = new MemberCheck(resources, () =>
      consumer.isPassive() ? 0n : this.#follower.memberId,
    );
    this.#progress = new PolledProgress({
      ask: () => this.#follower.poll(),
      commit: () => this.committed,
      onAnswer: consumer.onSourceProgress,
      onSilence: consumer.onSourceProgress,
      silentMs: () => queries.silentMs,
      signal,
    });
    this.#auth = new SourceAuth({
      client,
      localAuth: () => state.auth,
      saveDatabase: () => saveDatabase({ onProgress: () => queries.recordProgress(), signal }),
      verify: () => history.verify(),
      onHidden: consumer.onAuthHidden,
    });
    this.#poller = new LeaseAuthPoller({
      client,
      state,
      isShared: context.config.ha,
      leases: this.#leases,
      auth: this.#auth,
      fetchRevision: () => history.check(),
      isPassive: consumer.isPassive,
      onChanges: consumer.onSourceProgress,
      onError: error => context.errors.record(error),
      signal,
    });
    this.entries = {
      read: (from, to) => this.#authBeforeKeys()?.then(() => []) ?? log.read(from, to, READ_BYTES),
      decide: entry => this.#decide(entry),
      outOfBandChanges: () => this.#poller.take(),
      verifyHistory: () => this.#history.verify(),
    };
    this.#backlog = {
      get durableIndex() {
        return log.durable;
      },
      get sizeBytes() {
        return log.sizeBytes;
      },
      bytesAfter: revision => log.bytesAfter(revision),
    };
  }

  get committed(): number {
    return this.#follower.committed;
  }

  get division(): string | undefined {
    return this.#members.division;
  }

  get isContradicted(): boolean {
    return this.#members.isContradicted;
  }

  get progress(): SourceProgress {
    return this.#progress;
  }

  get contact(): SourceContact {
    return { silentMs: this.#queries.silentMs };
  }

  get incomingSnapshot(): IncomingSnapshot | undefined {
    const { progress } = this.#follower;
    return progress && { progress };
  }

  stats(): SourceStats {
    const { receivedBytes, comparisons, logFullPauses } = this.#follower;
    return {
      received: this.#resources.log.last,
      receivedBytes,
      backlog: this.#backlog,
      isBacklogFull: this.#resources.log.isFull,
      status: this.#status,
      sections: this.#sections,
      totals: [
        ['etcd_syncer_source_comparisons_total', comparisons],
        ['etcd_syncer_peer_received_bytes_total', receivedBytes],
        ['etcd_syncer_log_dropped_appends_total', logFullPauses],
      ],
    };
  }

  get #status(): SourceStatus {
    const { silentMs, version } = this.#queries;
    const { memberId, isOpen } = this.#follower;
    const server = memberId.toString(16);
    const silentSeconds = Math.round(silentMs ?? 0) / 1_000;
    const secondsSinceHeard = silentMs === undefined ? undefined : silentSeconds;
    const { endpoint: url, preferredEndpoint: preferredUrl } = this.#resources.client;
    return {
      cluster_id: this.identity.clusterId.toString(16),
      // A watch client is not a member of the source.
      member_id: '0',
      leader: server,
      term: 0,
      silent_seconds: silentSeconds,
      connected: isOpen,
      peers: [singlePeer({ id: server, url, preferredUrl, version, secondsSinceHeard }, isOpen)],
    };
  }

  get #sections(): SourceSections {
    const { canListLeases, canReadAuth, authFailure } = this.#poller;
    const { comparisons } = this.#follower;
    return {
      watch: {
        comparisons,
        all_leases: canListLeases,
        auth: canReadAuth,
        auth_failure: authFailure,
      },
    };
  }

  async start(signal: AbortSignal): Promise<void> {
    const { log } = this.#resources;
    const { state, snapshots } = this.#resources.local;
    signal.throwIfAborted();
    const position = Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
    // The log is only usable if it continues from the state or the pending snapshot.
    if (log.last < position || log.base > position) await log.reset(position);
    this.#leases.register([...state.leases()].map(([id, { ttl }]) => [id, ttl]));
    const following = this.#follower.run().catch((error: unknown) => {
      if (!this.#consumer.signal.aborted) this.#consumer.onFailed(toSyncerError(error));
    });
    void this.#progress.run();
    this.#running = Promise.all([
      following,
      this.#poller.run(),
      this.#members.run(this.#consumer.signal),
    ]);
  }

  async stop(): Promise<void> {
    // Ends the calls in flight, which a lost source would leave to time out.
    this.#resources.client.close();
    await this.#running;
    await this.#resources.watchState.flush();
    await this.#resources.log.close();
  }

  holds({ index }: Position): boolean {
    const { log, watchState } = this.#resources;
    // While all keys need to be read again, the log has lost events and must not be used.
    return watchState.fullReadReason === undefined && index >= log.base && index <= log.last;
  }

  async verify({ index }: Checkpoint): Promise<void> {
    // The data directory is new, but the destination already has data. Auth changes create no
    // revision, so its users may differ from the source's even if both are at the same revision.
    if (index > 0 && this.#resources.local.state.confirmed.index === 0)
      this.#poller.invalidateAuth();
    this.#history.setDestinationRevision(index);
  }

  async confirmed(): Promise<void> {
    await this.#follower.trim();
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#queries.revisionWithin(timeoutMs, signal, async deadline => {
      const askedMs = performance.now();
      await this.#poller.pollNow();
      const revision = await this.#history.check();
      const needed = await this.#follower.barrier(revision, deadline);
      // A repair is waiting for the source's next revision. Report that revision as lag.
      if (needed > revision) this.#progress.recordResponse(needed, askedMs);
      return needed;
    });
  }

  async hidesAuth(): Promise<boolean> {
    const { client, context } = this.#resources;
    // A client without credentials could not have started if auth had been enabled before.
    const isAnonymous = client.user === undefined && context.config.sourceCert === undefined;
    return isAnonymous ? !this.#auth.isReadable : await this.#auth.isHidden();
  }

  async findRefutation(signal: AbortSignal): Promise<string | undefined> {
    return await this.#members.findRefutation(signal);
  }

  async retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult> {
    try {
      const ask = (): Promise<number> => this.#history.check();
      return retireResultOf(
        end,
        await this.#queries.revisionWithin(FINAL_POLL_TIMEOUT_MS, signal, ask),
      );
    } catch (error) {
      // The destination is already promoted, so this error only leaves the source's last revision
      // unknown.
      this.#resources.context.errors.record(toSyncerError(error));
      return retireResultOf(end, undefined);
    }
  }

  async writesAfter(index: number): Promise<number | undefined> {
    // The log may be trimmed and a key comparison does not count writes, so only a count of zero is
    // certain.
    return this.#follower.changedAt <= index ? 0 : undefined;
  }

  /**
   * The poll that must precede more entries, if any. Keys must not overtake the change that enables auth,
   * and keys that wait would keep that change from the writer.
   */
  #authBeforeKeys(): Promise<unknown> | undefined {
    const { enabling } = this.#poller;
    if (enabling !== undefined || !this.#isFirstRead) return enabling;
    this.#isFirstRead = false;
    return this.#consumer.held().some(isExposure) ? this.#poller.readAuthNow() : undefined;
  }

  #decide({ index, events }: RevisionEntry): Applied | Promise<Applied> {
    const { applied, isAfterGap, leasesToRecheck } = evaluateRevision(
      index,
      events,
      this.#resources.local.state,
    );
    this.#poller.recheckLeases(leasesToRecheck);
    const savingGap = isAfterGap ? this.#follower.handleGapBefore(index) : undefined;
    return savingGap === undefined ? applied : savingGap.then(() => applied);
  }
}
