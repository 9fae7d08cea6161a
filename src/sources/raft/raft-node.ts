import { setTimeout as sleep } from 'node:timers/promises';
import type { Position } from '../../base/model/position.ts';
import { Condition } from '../../base/util/condition.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import { EntryType, MessageType } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import type { RaftEvent, Ready } from '../../raft/types.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { FirstAppends, type FirstAppendsOptions } from './first-appends.ts';
import { type HashPasswords, PasswordSealing } from './password-sealing.ts';

const TICK_MS = 50;
/** Pause between two fsyncs. No client waits for a learner, but on a shared disk the source's fsyncs wait for ours. */
const SYNC_MS = 10;
const TAIL_READ_BYTES = 1024 * 1024;
/**
 * Unwritten bytes that a healthy disk may have during a catch-up. Above this, entries are read more slowly, which costs
 * no time since the disk is busy anyway. Dropping them would make the leader send them several times.
 */
const BEHIND_BYTES = 64 * 1024 * 1024;
/** Above it appends are dropped: the disk hangs, and a leader sends 512 MiB before it waits for an answer. */
const MAX_UNWRITTEN_BYTES = 2 * BEHIND_BYTES;
/**
 * Least time between two heartbeat answers while appends are dropped: a probing leader resends its append for each. Less
 * than etcd's election timeout, in which a leader has to hear us if somebody has just promoted us.
 */
const FULL_ANSWER_MS = 800;

/** Callbacks from the raft shell to its owner. Handlers must not throw. */
interface RaftNodeEvents {
  /** Entries up to `commit` are committed and held in the log. */
  onCommit(commit: number): void;
  /** More entries are durable. An owner that waits for this gets its fsyncs without a pause between them. */
  readonly onDurable?: (() => void) | undefined;
  /** A committed membership entry, in order; the transport follows it even when the destination is down. */
  onConfChange(entry: Entry): void;
  onEvent(event: RaftEvent): void;
  /** An append was dropped because the log has reached its size; called for each. */
  onLogFull?(): void;
  /** Writing the log has failed; nothing was acknowledged that is not durable. */
  onFailed(error: unknown): void;
}

export interface RaftNodeOptions {
  readonly learner: Learner;
  readonly log: SegmentedLog;
  readonly send: (messages: readonly Message[]) => void;
  readonly events: RaftNodeEvents;
  /** Above this size of the log, appends are dropped, so that the leader treats us as a slow learner. */
  readonly maxLogBytes: number;
  /**
   * Somebody has promoted us: nothing is dropped then, since the source commits nothing without us, our removal
   * included.
   */
  readonly isVoter: () => boolean;
  readonly now: () => number;
  /** Hashes the passwords that members up to 3.4 log in clear. */
  readonly hashPasswords: HashPasswords;
  readonly checkpoint: FirstAppendsOptions['checkpoint'];
}

/**
 * The shell around the pure learner: feeds it messages and time, writes what it wants written,
 * and sends acknowledgements only for what the disk has (invariant 1 of docs/internals/way-of-the-data.md).
 */
export class RaftNode {
  readonly #options: RaftNodeOptions;
  readonly #sealing: PasswordSealing;
  readonly #firstAppends: FirstAppends;
  readonly #confChanges: Entry[] = [];
  /** Notified when `received` has changed. */
  readonly #arrival = new Condition();
  #commit: number;
  #syncing = false;
  #dirty = false;
  #failed = false;
  #timer: NodeJS.Timeout | undefined;
  #idle: Promise<void> = Promise.resolve();
  #droppedAppends = 0;
  #answeredMs = Number.NEGATIVE_INFINITY;
  /** The term whose leader is left without answers, and until when. */
  #ignored = { term: 0, untilMs: 0 };
  #received: number;

  constructor(options: RaftNodeOptions) {
    this.#options = options;
    this.#sealing = new PasswordSealing(options.hashPasswords, message => this.#step(message));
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

  /** Last index known committed and held. */
  get commit(): number {
    return this.#commit;
  }

  /** Last index read from the wire. */
  get received(): number {
    return this.#received;
  }

  /** True when more bytes wait to be written than a healthy disk would leave. */
  get isDiskBehind(): boolean {
    return this.#options.log.unwrittenBytes > BEHIND_BYTES;
  }

  /** Appends dropped because the log had reached its configured size, or the disk hung. */
  get droppedAppends(): number {
    return this.#droppedAppends;
  }

  /** Waits until `received` reaches `index`; false at the timeout. Rejects when the signal is aborted. */
  untilReceived(index: number, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    return this.#arrival.until(() => this.#received >= index, { timeoutMs, signal });
  }

  /** Releases the appends that wait for the destination's checkpoint: see FirstAppends. */
  checkpointClaimed(): void {
    this.#firstAppends.checkpointClaimed();
  }

  /** Collects the conf changes that the log holds beyond the commit index, then starts the ticks. */
  async start(): Promise<void> {
    const { log } = this.#options;
    for (let next = this.#commit + 1; next <= log.lastIndex; ) {
      const entries = await log.read(next, log.lastIndex, TAIL_READ_BYTES);
      this.#trackConfChanges(entries);
      next += entries.length;
    }
    this.#timer = setInterval(() => {
      this.#handle(this.#options.learner.tick(this.#options.now()));
    }, TICK_MS);
  }

  /** Takes a message of any origin; the learner decides what is ours. Passwords and tokens in it are overwritten. */
  receive(received: Message): void {
    // A MsgSnap means something only together with its database: see offerSnapshot.
    if (this.#failed || received.type === MessageType.Snap) return;
    this.#sealing.take(received);
  }

  #step(message: Message): void {
    if (this.#failed) return;
    if (message.type === MessageType.App && this.#dropsAppends) {
      // Empty appends are dropped too: rejecting one for the gap before it would make the leader begin to probe.
      this.#droppedAppends += 1;
      if (this.#isLogFull) this.#options.events.onLogFull?.();
      return;
    }
    if (message.type === MessageType.App && this.#firstAppends.holds(message)) return;
    this.#handle(this.#options.learner.step(message, this.#options.now()));
  }

  /**
   * Offers a MsgSnap whose database lies on the disk. True when it is to be installed: no append is taken
   * until `installed` or `installFailed`.
   */
  offerSnapshot(message: Message): boolean {
    if (this.#failed) return false;
    const ready = this.#options.learner.step(message, this.#options.now());
    this.#handle(ready);
    return ready.install !== undefined;
  }

  /** The snapshot at `position` is durable here: the log begins anew behind it, and the leader is told. */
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
    this.#firstAppends.tookSnapshot();
    this.#handle(learner.snapshotInstalled(log.terms));
  }

  /**
   * Leaves the leader without answers to heartbeats and appends for a while, for it has a snapshot for us that cannot be
   * taken: raft sends none to a member that answers nothing (Progress.RecentActive and IsPaused). Another leader is
   * answered, and so is this one when it has entries for us after all, or has promoted us.
   */
  ignoreLeader(forMs: number): void {
    const { learner, now } = this.#options;
    this.#ignored = { term: learner.term, untilMs: now() + forMs };
  }

  installFailed(): void {
    this.#options.learner.snapshotFailed();
  }

  /**
   * Sends a message of our own (ReadIndex, the removal of our seat), also when the log takes no more: a voter that can
   * acknowledge nothing has to go all the more.
   */
  propose(message: Message | undefined): boolean {
    if (message === undefined) return false;
    this.#options.send([message]);
    return true;
  }

  /** Stops the timer and waits until what was written is durable. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    this.#sealing.stop();
    await this.#firstAppends.idle();
    await this.#idle;
  }

  #mayAnswer({ type, term }: Message): boolean {
    const { now, isVoter } = this.#options;
    const nowMs = now();
    const isToLeader = type === MessageType.HeartbeatResp || type === MessageType.AppResp;
    const isIgnored = term === this.#ignored.term && nowMs < this.#ignored.untilMs;
    if (isToLeader && isIgnored && !isVoter()) return false;
    if (type !== MessageType.HeartbeatResp || !this.#dropsAppends) return true;
    if (nowMs - this.#answeredMs < FULL_ANSWER_MS) return false;
    this.#answeredMs = nowMs;
    return true;
  }

  get #dropsAppends(): boolean {
    const { log, isVoter } = this.#options;
    return (this.#isLogFull || log.unwrittenBytes > MAX_UNWRITTEN_BYTES) && !isVoter();
  }

  get #isLogFull(): boolean {
    const { log, maxLogBytes } = this.#options;
    return log.sizeBytes >= maxLogBytes;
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
    const answers = ready.immediate.filter(answer => this.#mayAnswer(answer));
    if (answers.length > 0) send(answers);
    for (const event of ready.events) events.onEvent(event);
    if (ready.commit > this.#commit) {
      this.#commit = ready.commit;
      this.#deliverConfChanges();
      events.onCommit(ready.commit);
    }
    if (ready.needsSync) this.#sync();
  }

  /** One fsync at a time, SYNC_MS apart; everything written meanwhile shares the next one. */
  #sync(): void {
    this.#dirty = true;
    if (this.#syncing) return;
    this.#syncing = true;
    this.#idle = this.#syncLoop();
  }

  async #syncLoop(): Promise<void> {
    const { log, learner, send, events } = this.#options;
    try {
      while (this.#dirty && !this.#failed) {
        this.#dirty = false;
        const token = learner.syncToken();
        const durable = await log.sync();
        const messages = learner.synced(token, durable);
        if (messages.length > 0) send(messages);
        if (events.onDurable === undefined) await sleep(SYNC_MS);
        else events.onDurable();
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#syncing = false;
    }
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
    clearInterval(this.#timer);
    this.#options.events.onFailed(error);
  }
}
