import { SyncerError } from '../../base/errors/errors.ts';
import type { RunContext } from '../../config/context.ts';
import type { Progress } from '../../status/phase.ts';
import type { SourceLink } from '../../learner/node/source-link.ts';
import type { Traffic } from '../../server/status/history.ts';
import type { Stall, StallSample } from '../../server/status/progress/stall.ts';
import { StallMonitor } from '../../server/status/progress/stall-monitor.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import type { Seeder } from '../seeding/seeder.ts';
import type { SnapshotSender } from '../seeding/snapshot-sender.ts';
import type { StandbyNode } from './standby-node.ts';

/**
 * Minimum gap between dropped appends for LOG_FULL to be reported again, so that a log hovering at
 * its limit is reported only once.
 */
const LOG_FULL_QUIET_MS = 60_000;

interface MonitoredParts {
  readonly log: SegmentedLog;
  readonly link: SourceLink;
  readonly node: StandbyNode;
  readonly seeder: Seeder;
  readonly sender: SnapshotSender;
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
}

/**
 * Collects the status and metrics of replica mode, and reports stalls and a full log. It does not
 * affect replication. A source entry counts as "confirmed" once a majority of the standby's members
 * has it.
 */
export class ReplicaMonitor {
  readonly #context: RunContext;
  readonly #parts: MonitoredParts;
  readonly #stalls: StallMonitor;
  #confirmed = 0;
  #confirmedEntries = 0;
  #confirmedAt: Date | undefined;
  #droppedMs = Number.NEGATIVE_INFINITY;

  constructor(context: RunContext, parts: MonitoredParts) {
    const { errors, logger } = context;
    this.#context = context;
    this.#parts = parts;
    this.#stalls = new StallMonitor(() => this.#stallSample(), errors, logger);
  }

  /** Starts monitoring until the session ends. The link to the source must have been started. */
  start(): void {
    const { signal } = this.#parts;
    if (signal.aborted) return;
    this.#stalls.start(signal);
  }

  get stall(): Stall | undefined {
    return this.#parts.node.leader.hasEndedReplication ? undefined : this.#stalls.stall;
  }

  get traffic(): Traffic {
    const { node, link } = this.#parts;
    this.#countConfirmed();
    const { receivedBytes } = link.transport.stats;
    return { entries: this.#confirmedEntries, bytes: node.sentBytes, receivedBytes };
  }

  /** When the standby last confirmed an entry, to within a second. */
  get confirmedAt(): Date | undefined {
    this.#countConfirmed();
    return this.#confirmedAt;
  }

  /** The source's highest known commit index, whether or not that entry has been received. */
  get sourceCommitted(): number {
    const { link } = this.#parts;
    return Math.max(link.node.commit, link.leaderCommit.index);
  }

  /**
   * True if the standby cannot confirm entries. This is independent of the lag, which stays at 0
   * while the source is idle.
   */
  get isBlocked(): boolean {
    const { hasQuorum, isLeading, hasEndedReplication } = this.#parts.node.leader;
    return !isLeading || !(hasQuorum || hasEndedReplication);
  }

  get isLogFull(): boolean {
    const { sizeBytes, disk } = this.#parts.log;
    return sizeBytes >= Math.min(this.#context.config.logMaxSize, disk.limitBytes);
  }

  /** Call this for each append that the learner drops because the log is full. */
  appendDropped(): void {
    const { config, errors } = this.#context;
    const nowMs = performance.now();
    if (nowMs - this.#droppedMs >= LOG_FULL_QUIET_MS) {
      const { limitBytes } = this.#parts.log.disk;
      const text =
        limitBytes < config.logMaxSize
          ? `the disk of --data-dir is nearly full, which limits the local log to ${limitBytes} bytes`
          : `the local log has reached its limit of ${config.logMaxSize} bytes (--log-max-size)`;
      errors.report(new SyncerError('LOG_FULL', text));
    }
    this.#droppedMs = nowMs;
  }

  /** Of the snapshot that is arriving from the source, if any. */
  get download(): Progress | undefined {
    return this.#parts.link.shortcut.progress ?? this.#parts.seeder.progress;
  }

  #countConfirmed(): void {
    const { confirmed } = this.#parts.node.leader;
    if (confirmed > this.#confirmed) {
      this.#confirmedAt = new Date();
      // The index jumps from 0 when the members install a snapshot. Do not count that as
      // throughput.
      if (this.#confirmed > 0) this.#confirmedEntries += confirmed - this.#confirmed;
    }
    this.#confirmed = confirmed;
  }

  #stallSample(): StallSample {
    const { link, node } = this.#parts;
    const { confirmed, hasEndedReplication, needsSourceCommit } = node.leader;
    const isBehind = !hasEndedReplication && this.sourceCommitted > confirmed;
    // The leader cannot campaign until it has the source's commit index, so that wait is attributed
    // to the source.
    const isWaitingForStandby =
      !needsSourceCommit && (link.node.commit > confirmed || this.isBlocked);
    const side = isWaitingForStandby ? 'destination' : 'source';
    const snapshot = this.#snapshotProgress();
    return { waitingFor: isBehind ? side : undefined, confirmed, work: 0, snapshot };
  }

  /**
   * The progress of the snapshot that replication is waiting for, if any. A snapshot for a minority
   * of the members blocks nothing.
   */
  #snapshotProgress(): StallSample['snapshot'] {
    const { link, node, seeder, sender } = this.#parts;
    const incoming = link.shortcut.progress;
    if (incoming !== undefined) return { step: 'receiving', done: incoming.done };
    if (node.leader.confirmed > 0 || this.isBlocked) {
      // The leader's snapshot is being verified, or the entries after it are arriving.
      return link.transport.isReceivingSnapshot ? { step: 'verifying', done: 0 } : undefined;
    }
    const receivers = node.leader.members.map(({ id }) => id).filter(id => sender.transferTo(id));
    const done = receivers.reduce((sum, id) => sum + (sender.transferTo(id)?.sentBytes ?? 0), 0);
    if (done > 0) return { step: `sending to ${receivers.join()}`, done };
    return { step: 'saving', done: seeder.savedBytes };
  }
}
