import { toSyncerError } from '../../base/errors/errors.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { AskedStand } from '../../mirror/source/polled-progress.ts';
import type {
  Backlog,
  End,
  GivenUp,
  IncomingSnapshot,
  SourceConsumer,
  SourceContact,
  SourceStand,
  SourceStats,
  SourceStream,
  Steps,
  StreamIdentity,
} from '../../mirror/source/stream.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import {
  type SourceSections,
  type SourceStatus,
  singlePeer,
} from '../../server/status/source-status.ts';
import { decide } from './entry-codec.ts';
import type { RevisionStep } from './entry-log.ts';
import { Following } from './following.ts';
import { LeaseBook } from './lease-book.ts';
import { givenUp } from './offline-source.ts';
import type { WatchResources } from './resources.ts';
import { SourceAuth } from './source-auth.ts';
import { SourceHistory } from './source-history.ts';
import { Questions } from './source-queries.ts';
import { Unwatched } from './unwatched.ts';

const READ_BYTES = 256 * 1024;
/** How long a promotion waits for the source's revision after replication has ended. */
const LAST_LOOK_MS = 5_000;

/**
 * Follows an etcd cluster through watches on its client port. This is the source to use when
 * etcd-syncer cannot join as a learner.
 *
 * Events are appended to the local log as they arrive, and the pipeline reads them from there.
 * WatchFollower fills the log, evaluateRevision turns a revision into changes, and LeaseAuthPoller
 * covers what produces no events.
 */
export class WatchSource implements SourceStream {
  readonly identity: StreamIdentity;
  readonly steps: Steps<RevisionStep>;
  readonly #backlog: Backlog;
  readonly #resources: WatchResources;
  readonly #consumer: SourceConsumer;
  readonly #questions: Questions;
  readonly #history: SourceHistory;
  readonly #leases: LeaseBook;
  readonly #asked: AskedStand;
  readonly #unwatched: Unwatched;
  readonly #following: Following;
  #running: Promise<unknown> = Promise.resolve();

  constructor(resources: WatchResources, consumer: SourceConsumer) {
    const { context, log, client, clusterId, saveDatabase } = resources;
    const { state } = resources.kept;
    this.#resources = resources;
    this.#consumer = consumer;
    this.identity = { kind: 'watch', clusterId };
    const { signal } = consumer;
    const questions = new Questions(resources, signal);
    this.#questions = questions;
    const history = new SourceHistory(resources, questions, consumer);
    this.#history = history;
    this.#leases = new LeaseBook({
      client,
      retry: (what, attempt) => questions.retry(what, attempt),
    });
    const access = { questions, history, leases: this.#leases };
    this.#following = new Following(resources, access, consumer);
    this.#asked = new AskedStand({
      ask: () => this.#following.look(),
      commit: () => this.committed,
      onAnswer: consumer.onStand,
      signal,
    });
    this.#unwatched = new Unwatched({
      client,
      state,
      isShared: context.config.ha,
      leases: this.#leases,
      auth: new SourceAuth({
        client,
        held: () => state.auth,
        saveDatabase: () => saveDatabase({ onProgress: () => undefined, signal }),
        verify: () => history.verify(),
      }),
      askRevision: () => history.check(),
      isStandingBy: consumer.isStandingBy,
      onNews: consumer.onStand,
      onTrouble: error => context.errors.note(error),
      signal,
    });
    this.steps = {
      read: (from, to) => log.read(from, to, READ_BYTES),
      decide: step => this.#decide(step),
      beside: () => this.#unwatched.take(),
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
    return this.#following.committed;
  }

  get progress(): SourceStand {
    return this.#asked;
  }

  get contact(): SourceContact {
    return { silentMs: this.#questions.silentMs };
  }

  get incomingSnapshot(): IncomingSnapshot | undefined {
    const { progress } = this.#following;
    return progress && { progress };
  }

  stats(): SourceStats {
    const { receivedBytes, comparisons, fullPauses } = this.#following;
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
        ['etcd_syncer_log_dropped_appends_total', fullPauses],
      ],
    };
  }

  get #status(): SourceStatus {
    const { silentMs, version } = this.#questions;
    const { memberId, isOpen } = this.#following;
    const server = memberId.toString(16);
    const silentSeconds = Math.round(silentMs ?? 0) / 1_000;
    const secondsSinceHeard = silentMs === undefined ? undefined : silentSeconds;
    const url = this.#resources.client.endpoint;
    return {
      cluster_id: this.identity.clusterId.toString(16),
      // A watch client is not a member of the source.
      member_id: '0',
      leader: server,
      term: 0,
      silent_seconds: silentSeconds,
      connected: isOpen,
      peers: [singlePeer({ id: server, url, version, secondsSinceHeard }, isOpen)],
    };
  }

  get #sections(): SourceSections {
    const { seesLeases, seesAuth } = this.#unwatched;
    const { comparisons } = this.#following;
    return { watch: { comparisons, all_leases: seesLeases, auth: seesAuth } };
  }

  async start(signal: AbortSignal): Promise<void> {
    const { log } = this.#resources;
    const { state, snapshots } = this.#resources.kept;
    signal.throwIfAborted();
    const position = Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
    if (log.last < position || log.base > position) await log.reset(position);
    this.#leases.know([...state.leases()].map(([id, { ttl }]) => [id, ttl]));
    const following = this.#following.run().catch((error: unknown) => {
      if (!this.#consumer.signal.aborted) this.#consumer.onFailed(toSyncerError(error));
    });
    void this.#asked.run();
    this.#running = Promise.all([following, this.#unwatched.run()]);
  }

  async stop(): Promise<void> {
    await this.#running;
    await this.#resources.worth.idle();
    await this.#resources.log.close();
  }

  holds({ index }: Position): boolean {
    const { log, worth } = this.#resources;
    // Missing events leave a gap in the log.
    return worth.broken === undefined && index >= log.base && index <= log.last;
  }

  async verify({ index }: Checkpoint): Promise<void> {
    // Auth changes create no revision, so a first copy at the checkpoint's revision may still have
    // different users than the destination.
    if (index > 0 && this.#resources.kept.state.confirmed.index === 0) this.#unwatched.doubtAuth();
    this.#history.expect(index);
  }

  async confirmed(): Promise<void> {
    await this.#following.trim();
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#questions.within(timeoutMs, signal, async late => {
      const askedMs = performance.now();
      await this.#unwatched.lookNow();
      const revision = await this.#history.check();
      const needed = await this.#following.barrier(revision, late);
      if (needed > revision) this.#asked.answered(needed, askedMs);
      return needed;
    });
  }

  async retire(end: End, signal: AbortSignal): Promise<GivenUp> {
    try {
      const ask = (): Promise<number> => this.#history.check();
      return givenUp(end, await this.#questions.within(LAST_LOOK_MS, signal, ask));
    } catch (error) {
      // The destination is already marked as promoted, so this error only leaves the source's last
      // revision unknown.
      this.#resources.context.errors.note(toSyncerError(error));
      return givenUp(end, undefined);
    }
  }

  async writesAfter(index: number): Promise<number | undefined> {
    // The log may be trimmed and a key comparison does not count writes, so only a count of zero is
    // certain.
    return this.#following.changedAt <= index ? 0 : undefined;
  }

  #decide({ index, events }: RevisionStep): Applied | Promise<Applied> {
    const { applied, isAfterGap, leasesInDoubt } = decide(
      index,
      events,
      this.#resources.kept.state,
    );
    this.#unwatched.doubtLeases(leasesInDoubt);
    const noting = isAfterGap ? this.#following.gapBefore(index) : undefined;
    return noting === undefined ? applied : noting.then(() => applied);
  }
}
