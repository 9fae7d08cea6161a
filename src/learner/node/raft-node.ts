import { setTimeout as sleep } from 'node:timers/promises';
import type { Position } from '../../base/model/position.ts';
import { Condition } from '../../base/util/condition.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import { EntryType, MessageType } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import type { RaftEvent, Ready } from '../../raft/types.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { FirstAppends, type FirstAppendsOptions } from './first-appends.ts';
import { type HashPasswords, PasswordRedactor } from './password-redactor.ts';

const TICK_MS = 50;
/**
 * The pause between fsyncs. No client waits for a learner, but on a shared disk its fsyncs delay
 * those of the source.
 */
const MIN_SYNC_MS = 10;
const MAX_SYNC_MS = 100;
/** This many waiting messages end the pause. A leader stops sending at 512 unacknowledged ones. */
const MAX_UNSYNCED = 64;
const TAIL_READ_BYTES = 1024 * 1024;
/**
 * The backlog of unwritten bytes that a healthy disk may have during a catch-up. Above it, entries
 * are read more slowly, which loses no time because the disk is the bottleneck. Dropping them
 * instead would make the leader send them repeatedly.
 */
const DISK_BACKLOG_BYTES = 64 * 1024 * 1024;
/**
 * Above this the disk is considered hung and appends are dropped. A leader would send 512 MiB
 * before waiting for a response.
 */
const MAX_UNWRITTEN_BYTES = 2 * DISK_BACKLOG_BYTES;
/** How much a full log may still grow while it waits for its entries to be committed. */
const OVERRUN_BYTES = 4 * 1024 * 1024;
/**
 * Minimum interval between heartbeat responses while appends are dropped, because a probing leader
 * resends its append for each one. It must stay below etcd's election timeout: if the learner has
 * just been promoted to voter, the leader may need its responses to keep its quorum.
 */
const THROTTLED_RESPONSE_MS = 800;

/** Callbacks from `RaftNode` to its owner. They must not throw. */
interface RaftNodeEvents {
  /** Entries up to `commit` are committed and in the log. */
  onCommit(commit: number): void;
  /** More entries are durable. Setting this callback also removes the pause between fsyncs. */
  readonly onDurable?: (() => void) | undefined;
  /**
   * Called for each committed conf change, in order, so that the transport follows the membership
   * even while the destination is down.
   */
  onConfChange(entry: Entry): void;
  onEvent(event: RaftEvent): void;
  /** Called for each append that is dropped because the log is full. */
  onLogFull?(): void;
  /** A log write failed. Every acknowledged entry is still durable. */
  onFailed(error: unknown): void;
}

export interface RaftNodeOptions {
  readonly learner: Learner;
  readonly log: SegmentedLog;
  readonly send: (messages: readonly Message[]) => void;
  readonly events: RaftNodeEvents;
  /** Appends are dropped above this log size, so the leader sees a slow learner. */
  readonly maxLogBytes: number;
  /**
   * True if the learner was promoted to voter. Nothing is dropped then, because the source may need
   * its acknowledgements to commit anything, including its removal.
   */
  readonly isVoter: () => boolean;
  readonly now: () => number;
  /** Hashes the plain-text passwords that members up to 3.4 log. */
  readonly hashPasswords: HashPasswords;
  readonly checkpoint: FirstAppendsOptions['checkpoint'];
}

/**
 * Performs the I/O for the pure `Learner` state machine: feeds it messages and ticks, writes its
 * entries and hard state, and sends acknowledgements only for durable entries (invariant 1 of
 * docs/internals/architecture.md).
 */
export class RaftNode {
  readonly #options: RaftNodeOptions;
  readonly #redactor: PasswordRedactor;
  readonly #firstAppends: FirstAppends;
  readonly #confChanges: Entry[] = [];
  /** Notified when `received` has changed. */
  readonly #arrival = new Condition();
  readonly #syncNeeded = new Condition();
  #commit: number;
  #syncing = false;
  /** The number of steps that the next fsync covers. */
  #unsynced = 0;
  #isStopped = false;
  #failed = false;
  #timer: NodeJS.Timeout | undefined;
  #idle: Promise<void> = Promise.resolve();
  #droppedAppends = 0;
  #lastResponseMs = Number.NEGATIVE_INFINITY;
  /** The term whose leader gets no responses, and until when. */
  #ignored = { term: 0, untilMs: 0 };
  #received: number;
  /** The end and size of the log when it reached its limit; undefined while it is below. */
  #filledAt: { readonly index: number; readonly bytes: number } | undefined;

  constructor(options: RaftNodeOptions) {
    this.#options = options;
    this.#redactor = new PasswordRedactor(options.hashPasswords, message => this.#step(message));
    this.#firstAppends = new FirstAppends({
      learner: options.learner,
      log: options.log,
      checkpoint: options.checkpoint,
      deliver: message => this.#step(message),
      onFailed: error => this.#fail(error),
    });
    this.#commit = options.learner.commit;
    this.#received = options.log.lastIndex;
  }

  /** Last index that is known to be committed and is in the log. */
  get commit(): number {
    return this.#commit;
  }

  /** Last index received from the leader. */
  get received(): number {
    return this.#received;
  }

  /** True if more bytes are waiting to be written than a healthy disk would allow. */
  get isDiskBehind(): boolean {
    return this.#options.log.unwrittenBytes > DISK_BACKLOG_BYTES;
  }

  /** Number of appends dropped because the log was full or the disk hung. */
  get droppedAppends(): number {
    return this.#droppedAppends;
  }

  /**
   * Waits until `received` reaches `index`. Returns false on timeout, and rejects if the signal is
   * aborted.
   */
  untilReceived(index: number, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    return this.#arrival.until(() => this.#received >= index, { timeoutMs, signal });
  }

  /**
   * Call once the destination's checkpoint is available. `FirstAppends` may be holding back appends
   * until it can compare that entry with the leader's log.
   */
  checkpointAcquired(): void {
    this.#firstAppends.checkpointAcquired();
  }

  /** Collects the uncommitted conf changes in the log. */
  async start(): Promise<void> {
    const { log } = this.#options;
    for (let next = this.#commit + 1; next <= log.lastIndex;) {
      const entries = await log.read(next, log.lastIndex, TAIL_READ_BYTES);
      this.#trackConfChanges(entries);
      next += entries.length;
    }
  }

  /**
   * Accepts a message from any sender; the learner discards those not meant for it. Passwords and
   * tokens in the message are overwritten.
   */
  receive(received: Message): void {
    // A MsgSnap is only meaningful together with its database file; see `offerSnapshot`.
    if (this.#failed || received.type === MessageType.Snap) return;
    this.#redactor.push(received);
  }

  #step(message: Message): void {
    if (this.#failed) return;
    this.#checkLogSize();
    if (message.type === MessageType.App && this.#dropsAppends) {
      // Drop empty appends too. Rejecting one because of the gap before it would put the leader
      // into probe mode.
      this.#droppedAppends += 1;
      if (this.#isLogFull) this.#options.events.onLogFull?.();
      return;
    }
    if (message.type === MessageType.App && this.#firstAppends.holdBack(message)) return;
    this.#handle(this.#options.learner.step(message, this.#options.now()));
  }

  /**
   * Offers a MsgSnap whose database file is on disk, and returns true if it should be installed. In
   * that case no append is accepted until `installed` or `installFailed` is called.
   */
  offerSnapshot(message: Message): boolean {
    if (this.#failed) return false;
    const ready = this.#options.learner.step(message, this.#options.now());
    this.#handle(ready);
    return ready.install !== undefined;
  }

  /**
   * Call once the snapshot at `position` is durable. Restarts the log after it and acknowledges it
   * to the leader.
   */
  async installed(position: Position): Promise<void> {
    const { log, learner } = this.#options;
    try {
      await log.reset(position);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#confChanges.length = 0;
    this.#received = log.lastIndex;
    this.#arrival.notify();
    this.#firstAppends.snapshotInstalled();
    this.#handle(learner.snapshotInstalled(log.terms));
  }

  /**
   * Temporarily stops responding to the leader's heartbeats and appends, because it wants to send a
   * snapshot that cannot be accepted. Raft sends no snapshot to an unresponsive member
   * (Progress.RecentActive and IsPaused). Responses resume early if the leader changes, sends
   * entries after all, or promotes the learner to voter.
   */
  ignoreLeader(durationMs: number): void {
    const { learner, now } = this.#options;
    this.#ignored = { term: learner.term, untilMs: now() + durationMs };
  }

  installFailed(): void {
    this.#options.learner.snapshotFailed();
  }

  /**
   * Sends a request of the learner's own: a ReadIndex, or its removal. This works even if the log
   * accepts no more writes, since a voter that cannot acknowledge anything needs to leave most
   * urgently.
   */
  propose(message: Message | undefined): boolean {
    if (message === undefined) return false;
    this.#options.send([message]);
    return true;
  }

  /** Stops the timer and waits until everything written is durable. */
  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#isStopped = true;
    this.#syncNeeded.notify();
    this.#redactor.stop();
    await this.#firstAppends.idle();
    await this.#idle;
  }

  #mayRespond({ type, term }: Message): boolean {
    const { now, isVoter } = this.#options;
    const nowMs = now();
    const isToLeader = type === MessageType.HeartbeatResp || type === MessageType.AppResp;
    const isIgnored = term === this.#ignored.term && nowMs < this.#ignored.untilMs;
    if (isToLeader && isIgnored && !isVoter()) return false;
    if (type !== MessageType.HeartbeatResp || !this.#dropsAppends) return true;
    if (nowMs - this.#lastResponseMs < THROTTLED_RESPONSE_MS) return false;
    this.#lastResponseMs = nowMs;
    return true;
  }

  get #dropsAppends(): boolean {
    const { log, isVoter } = this.#options;
    return (this.#isLogFull || log.unwrittenBytes > MAX_UNWRITTEN_BYTES) && !isVoter();
  }

  #checkLogSize(): void {
    const { log, maxLogBytes } = this.#options;
    const bytes = log.sizeBytes;
    if (bytes < Math.min(maxLogBytes, log.disk.limitBytes)) this.#filledAt = undefined;
    else this.#filledAt ??= { index: log.lastIndex, bytes };
  }

  /**
   * A log at its limit accepts appends until its entries are committed. Only committed entries can be
   * trimmed, and a new leader sends no commit index before one of its appends has succeeded.
   */
  get #isLogFull(): boolean {
    if (this.#filledAt === undefined) return false;
    const { index, bytes } = this.#filledAt;
    return this.#commit >= index || this.#options.log.sizeBytes >= bytes + OVERRUN_BYTES;
  }

  #handle(ready: Ready): void {
    if (this.#failed) return;
    const { log, events, send } = this.#options;
    try {
      if (ready.entries.length > 0) {
        log.append(ready.entries);
        this.#ignored.untilMs = 0;
        this.#received = Math.max(this.#received, log.lastIndex);
        this.#arrival.notify();
        this.#trackConfChanges(ready.entries);
      }
      if (ready.hardState !== undefined) log.setHardState(ready.hardState);
    } catch (error) {
      this.#fail(error);
      return;
    }
    const responses = ready.immediate.filter(response => this.#mayRespond(response));
    if (responses.length > 0) send(responses);
    for (const event of ready.events) events.onEvent(event);
    if (ready.commit > this.#commit) {
      this.#commit = ready.commit;
      this.#deliverConfChanges();
      events.onCommit(ready.commit);
    }
    if (ready.needsSync) this.#sync();
    this.#tickIfNeeded();
  }

  #tickIfNeeded(): void {
    const { learner, now } = this.#options;
    if (this.#isStopped || !learner.hasBufferedAppends) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#handle(learner.tick(now()));
    }, TICK_MS);
  }

  /** Runs one fsync at a time. Everything written in between shares the next one. */
  #sync(): void {
    this.#unsynced += 1;
    this.#syncNeeded.notify();
    if (this.#syncing) return;
    this.#syncing = true;
    this.#idle = this.#syncLoop();
  }

  async #syncLoop(): Promise<void> {
    const { log, learner, send, events } = this.#options;
    try {
      while (this.#unsynced > 0 && !this.#failed) {
        this.#unsynced = 0;
        const token = learner.syncToken();
        const durable = await log.sync();
        const messages = learner.synced(token, durable);
        if (messages.length > 0) send(messages);
        if (events.onDurable === undefined) await this.#pauseSyncing();
        else events.onDurable();
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#syncing = false;
    }
  }

  async #pauseSyncing(): Promise<void> {
    await sleep(MIN_SYNC_MS);
    const isUrgent = (): boolean =>
      this.#unsynced >= MAX_UNSYNCED || this.#isStopped || this.#options.isVoter();
    await this.#syncNeeded.until(isUrgent, { timeoutMs: MAX_SYNC_MS - MIN_SYNC_MS });
  }

  #trackConfChanges(entries: readonly Entry[]): void {
    const first = entries[0]?.index ?? 0;
    while ((this.#confChanges.at(-1)?.index ?? -1) >= first) this.#confChanges.pop();
    for (const entry of entries) {
      if (entry.type !== EntryType.Normal) this.#confChanges.push(entry);
    }
  }

  #deliverConfChanges(): void {
    while ((this.#confChanges[0]?.index ?? Number.POSITIVE_INFINITY) <= this.#commit) {
      const entry = this.#confChanges.shift();
      if (entry !== undefined) this.#options.events.onConfChange(entry);
    }
  }

  #fail(error: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    clearTimeout(this.#timer);
    this.#options.events.onFailed(error);
  }
}
