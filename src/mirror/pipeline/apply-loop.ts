import { setTimeout as realSleep } from 'node:timers/promises';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { SourceEntry } from '../../base/model/position.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { seedingOf, seedingProgressOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { State } from '../../storage/state/state.ts';
import { MAX_REPLAY_BYTES } from '../../storage/state/state.ts';
import type { SourceEntries } from '../source-api/stream.ts';
import { replicatedKeyOf } from '../source-api/write-scope.ts';
import { effectsOf } from '../writer/planner/effects.ts';
import type { DestinationWriter } from '../writer/writer.ts';
import { replayEntry } from './replay-entry.ts';
import type { SnapshotInstall } from './snapshot-install.ts';

/** Limit on unconfirmed changes in memory. Above it, the loop waits for the destination. */
const MAX_OVERLAY_BYTES = 64 * 1024 * 1024;
/**
 * The longest delay to let more entries accumulate before they are applied. Each batch costs this
 * process as much as a few hundred entries, and costs the destination an fsync.
 */
const MAX_BATCHING_DELAY_MS = 20;
/** The rate, in entries per millisecond, above which the delay pays off. */
const BATCHING_RATE = 1.5;
/**
 * How long entries are applied before yielding to the event loop. This bounds how long a response
 * from the destination waits.
 */
const TIME_SLICE_MS = 3;

export interface ApplyLoopOptions {
  readonly entries: SourceEntries;
  readonly state: State;
  readonly writer: DestinationWriter;
  readonly filter: KeyFilter;
  /** Called with the result of each entry that is sent to the destination. */
  readonly onApplied: (applied: Applied) => void;
  /**
   * Called when `isReady` becomes true, and after a later replay. Replayed entries have advanced the state
   * by then, but the writer never saw them, so this is the only notice of that progress.
   */
  readonly onReady?: () => void;
  readonly install: Pick<SnapshotInstall, 'isDue' | 'run' | 'onSkipped' | 'compareWithState'>;
  /**
   * The commit index that the source's leader reported after the start; undefined until it has
   * responded.
   */
  readonly sourceIndex: () => number | undefined;
  /** Asked before a first copy is made from the log. */
  readonly mayRequireLogin?: () => Promise<boolean>;
  /** Replaces the real timer in tests. */
  readonly sleep?: (milliseconds: number) => Promise<unknown>;
}

/**
 * Number of recent writes for which a key is remembered: enough to identify the client that is
 * writing.
 */
const RECENT_WRITES = 3;

/**
 * Applies the source's committed entries, in order, to the state, and hands their effects to the
 * writer. An entry's changes stay in the state's in-memory overlay until the destination has
 * confirmed them. `state.resolved` is the last entry applied, and `state.confirmed` the last one
 * stored.
 *
 * The destination's checkpoint names the last entry that it has. At startup, entries up to there
 * are only replayed into the state.
 */
export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  readonly #abort = new AbortController();
  /** Leases that replayed entries revoked. A crash may have left them at the destination. */
  readonly #replayedRevokes = new Set<bigint>();
  #commitIndex = 0;
  /** The last entry that may be applied; see `hold`. */
  #heldAt = Number.POSITIVE_INFINITY;
  #resume: (() => void) | undefined;
  #writes = 0;
  /** Ring buffer with one key from each of the most recent writes. */
  readonly #writtenKeys: (ByteString | undefined)[] = [];
  #isReady = false;
  #hasSubmitted = false;

  constructor(options: ApplyLoopOptions) {
    this.#options = options;
  }

  /**
   * True once startup is complete: the state has been replayed up to the checkpoint, and the
   * destination's leases match it.
   */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** True when every entry received from the source has been applied. */
  get isIdle(): boolean {
    return this.#resume !== undefined && this.#commitIndex <= this.#heldAt;
  }

  /**
   * Number of entries sent so far in which clients changed replicated keys. Keys deleted by the end
   * of a lease do not count.
   */
  get writes(): number {
    return this.#writes;
  }

  /**
   * Returns one key from each of the newest `count` writes, newest first and without duplicates;
   * three at most.
   */
  writtenKeys(count: number): readonly ByteString[] {
    const newest = Array.from({ length: Math.min(count, RECENT_WRITES) }, (_, i) => {
      return this.#writtenKeys[(this.#writes - 1 - i) % RECENT_WRITES];
    });
    return [...new Set(newest.filter(key => key !== undefined))];
  }

  /** Allows entries up to `index` to be applied. */
  committed(index: number): void {
    this.#commitIndex = Math.max(this.#commitIndex, index);
    this.#resume?.();
  }

  /** Applies only the entries that are committed by now, until the result is disposed of. */
  hold(): Disposable {
    this.#heldAt = this.#commitIndex;
    return {
      [Symbol.dispose]: () => {
        this.#heldAt = Number.POSITIVE_INFINITY;
        this.#resume?.();
      },
    };
  }

  /** Wakes the loop when a snapshot is pending or the source has reported its position. */
  wake(): void {
    this.#resume?.();
  }

  stop(): void {
    this.#abort.abort();
    this.#resume?.();
  }

  /** Applies entries until stopped. Rejects with the first error that a retry cannot fix. */
  async run(checkpoint: Checkpoint): Promise<void> {
    const { writer, state, install, sleep = realSleep } = this.#options;
    await writer.keepLeases(state.confirmedReader);
    await this.#replayToCheckpoint(checkpoint);
    if (this.#abort.signal.aborted) return;
    await writer.reconcileLeases(state.confirmedReader);
    this.#isReady = true;
    this.#options.onReady?.();
    while (!this.#abort.signal.aborted) {
      if (install.isDue) {
        await install.run();
        continue;
      }
      await writer.waitForRoom();
      await this.#waitForOverlayRoom();
      await this.#applyOutOfBand();
      const commit = Math.min(this.#commitIndex, this.#heldAt);
      const entries = await this.#nextEntries(commit);
      if (entries.length > 0 && (await this.#isFirstCopyProtected())) {
        await this.#copyNewestState();
        continue;
      }
      await this.#applyAll(entries, commit);
      const waitMs = batchingDelayMs(entries.length);
      if (waitMs > 0 && state.resolved.index >= commit) await sleep(waitMs);
    }
  }

  /**
   * Replays entries into the state up to `index`, which both the log and the destination must have.
   * Used by a promotion without the source, when the destination is ahead of the log and there is
   * nothing to send.
   */
  async replayTo(index: number, checkpoint: Checkpoint): Promise<void> {
    const { state } = this.#options;
    while (state.resolved.index < index && !this.#abort.signal.aborted) {
      for (const entry of await this.#nextEntries(index)) {
        await this.#replay(entry, checkpoint);
        if (state.overlayBytes > MAX_REPLAY_BYTES) await state.confirmResolved();
      }
      await state.confirmResolved();
    }
  }

  /**
   * Brings the state to the destination's position, from snapshots and entries.
   *
   * A `seeding` stage in the checkpoint means that the destination holds only part of a snapshot, or
   * may lack data. If this instance does not have that snapshot, it replays at least up to the
   * snapshot's index and then compares the destination with the state. Comparing with an older
   * state would delete keys that the source has. Leases are revoked only afterwards, because live
   * keys at the destination may still be bound to leases that have since ended.
   */
  async #replayToCheckpoint(checkpoint: Checkpoint): Promise<void> {
    const { state, install, writer, sourceIndex } = this.#options;
    const { signal } = this.#abort;
    const isSeeding = (): boolean => seedingOf(writer.checkpoint) !== undefined;
    const target = (): number => {
      const { index } = seedingProgressOf(writer.checkpoint) ?? checkpoint;
      if (index > 0 || !isSeeding()) return Math.max(index, checkpoint.index);
      // A progress record with index 0 asks for the newest state, so wait for the source to report its
      // position. The local commit index is no substitute: it is 0 after a start without a log.
      return sourceIndex() ?? Number.POSITIVE_INFINITY;
    };
    while (install.isDue || state.resolved.index < target()) {
      if (install.isDue) {
        if (isSeeding()) await state.confirmResolved();
        else await this.#confirmReplayed();
        await install.run();
        continue;
      }
      for (const entry of await this.#nextEntries(Math.min(this.#commitIndex, target()))) {
        await this.#replay(entry, checkpoint);
        if (state.overlayBytes > MAX_REPLAY_BYTES) await state.confirmResolved();
      }
      if (signal.aborted) return;
      // Do not store a replayed lease revoke until it is also done at the destination. The entry
      // would not be replayed after another crash, and the lease would never be revoked.
      if (this.#replayedRevokes.size === 0) await state.confirmResolved();
    }
    if (isSeeding()) {
      await state.confirmResolved();
      await install.compareWithState();
    }
    await this.#confirmReplayed();
    await state.confirm(state.resolved.index, writer.checkpoint?.index ?? checkpoint.index);
  }

  async #isFirstCopyProtected(): Promise<boolean> {
    const { writer, mayRequireLogin } = this.#options;
    if (this.#hasSubmitted || writer.checkpoint?.index !== 0) return false;
    return (await mayRequireLogin?.()) === true;
  }

  /**
   * A young source sends its whole log instead of a snapshot. Its first keys precede the entry that
   * enables auth, so writing the entries in order would serve them without a login meanwhile.
   */
  async #copyNewestState(): Promise<void> {
    const { writer, onReady } = this.#options;
    await this.#replayToCheckpoint(await writer.requestComparison());
    if (!this.#abort.signal.aborted) onReady?.();
  }

  /**
   * Revokes the leases that a crashed process left at the destination, then confirms the replayed
   * entries.
   */
  async #confirmReplayed(): Promise<void> {
    const { state, writer } = this.#options;
    const orphaned = [...this.#replayedRevokes].filter(id => state.getLease(id) === undefined);
    await writer.revokeOrphaned(orphaned);
    this.#replayedRevokes.clear();
    await state.confirmResolved();
  }

  /**
   * Returns the next committed entries up to `limit`. If there are none, waits to be woken and
   * returns an empty array.
   */
  async #nextEntries(limit: number): Promise<readonly SourceEntry[]> {
    const { state, install } = this.#options;
    const from = state.resolved.index + 1;
    if (limit >= from) {
      return install.isDue ? [] : await this.#read(from, limit);
    }
    if (install.isDue) return [];
    await new Promise<void>(resolve => {
      this.#resume = () => {
        this.#resume = undefined;
        resolve();
      };
      if (this.#abort.signal.aborted) this.#resume();
    });
    return [];
  }

  /**
   * A read error is ignored if a snapshot is due, because the snapshot may have replaced the log
   * during the read.
   */
  async #read(from: number, to: number): Promise<readonly SourceEntry[]> {
    try {
      return await this.#options.entries.read(from, to);
    } catch (error) {
      if (this.#options.install.isDue) return [];
      throw error;
    }
  }

  /** Applies the source's changes that no entry carries, such as polled leases and users. */
  async #applyOutOfBand(): Promise<void> {
    const { entries, writer } = this.#options;
    if (entries.outOfBandChanges === undefined) return;
    const outOfBand = entries.outOfBandChanges();
    if (outOfBand !== undefined) await this.#submitOutOfBand(outOfBand);
    // Call this even if no TTL has changed. An earlier process may have crashed before it
    // lengthened a lease, and the source does not report that change again.
    await writer.lengthenLeases(
      outOfBand?.changes.filter(change => change.kind === 'lease-ttl') ?? [],
    );
  }

  async #submitOutOfBand(outOfBand: Applied): Promise<void> {
    const { state, writer } = this.#options;
    // Out-of-band changes belong to no entry, so they share the position of the last one, and
    // confirming an in-flight batch at that position would store them too. An auth change must not
    // be stored before the destination has it: a restart compares only leases, and would never send
    // it. So drain first.
    if (outOfBand.changes.some(({ kind }) => kind === 'auth')) {
      await writer.drain(Number.POSITIVE_INFINITY);
    }
    if (this.#abort.signal.aborted) return;
    this.#submit({ ...state.resolved, type: 0, data: EMPTY_BYTES }, outOfBand, false);
  }

  async #waitForOverlayRoom(): Promise<void> {
    const { state } = this.#options;
    while (state.overlayBytes > MAX_OVERLAY_BYTES && !this.#abort.signal.aborted) {
      await new Promise(resolve => setTimeout(resolve, 5));
    }
  }

  /**
   * Applies entries in slices of TIME_SLICE_MS, and yields to the event loop in between.
   *
   * @param commit the commit index when the entries were read. The loop may pause after that entry
   * even if more have been committed since, so the writer must not wait for those.
   */
  async #applyAll(entries: readonly SourceEntry[], commit: number): Promise<void> {
    let next = 0;
    while (next < entries.length) {
      // A few entries can produce large effects: each change to a user carries a copy of all users.
      await this.#options.writer.waitForRoom();
      if (this.#abort.signal.aborted) return;
      next = await this.#applySlice(entries, next, commit);
      await yieldTurn();
    }
  }

  /**
   * Applies entries for up to TIME_SLICE_MS. Returns the array index of the first entry that was
   * not applied.
   */
  async #applySlice(
    entries: readonly SourceEntry[],
    from: number,
    commit: number,
  ): Promise<number> {
    const { signal } = this.#abort;
    const endMs = performance.now() + TIME_SLICE_MS;
    let next = from;
    for (; next < entries.length && performance.now() < endMs; next += 1) {
      const entry = entries[next] as SourceEntry;
      const resolving = this.#options.entries.decide(entry);
      // Await only when necessary: an await costs more than applying a typical entry.
      const applied = resolving instanceof Promise ? await resolving : resolving;
      if (signal.aborted) break;
      this.#submit(entry, applied, entry.index < commit);
    }
    return next;
  }

  /**
   * Updates the state and the writer's queue synchronously, so the writer always has the effects of
   * every entry in the state.
   */
  #submit(entry: SourceEntry, applied: Applied, hasMore: boolean): void {
    const { state, filter, writer, onApplied } = this.#options;
    const position = { index: entry.index, term: entry.term };
    const effects = effectsOf(position, applied, filter, state, entry);
    onApplied(applied);
    if (applied.doubt !== undefined) writer.setDoubt(applied.doubt);
    const key = isWrite(applied) ? replicatedKeyOf(applied, filter) : undefined;
    if (key !== undefined) {
      this.#writtenKeys[this.#writes % RECENT_WRITES] = key;
      this.#writes += 1;
    }
    state.advance(effects.position, applied.changes);
    this.#hasSubmitted = true;
    writer.submit(effects, hasMore);
  }

  async #replay(entry: SourceEntry, checkpoint: Checkpoint): Promise<void> {
    const changes = await replayEntry(entry, checkpoint, this.#options);
    if (entry.index > checkpoint.index) this.#options.install.onSkipped(changes);
    for (const change of changes) {
      if (change.kind === 'lease-revoke') this.#replayedRevokes.add(change.id);
    }
  }
}

function isWrite({ changes }: Applied): boolean {
  return (
    changes.some(({ kind }) => kind === 'revision') &&
    !changes.some(({ kind }) => kind === 'lease-revoke')
  );
}

/**
 * Returns how many milliseconds to wait for more entries, given the size of the last read: the time
 * in which the same number would arrive at BATCHING_RATE. Below that rate the reads shrink and the
 * delay falls to 0. Above it the delay grows to its maximum.
 */
function batchingDelayMs(entries: number): number {
  return Math.min(MAX_BATCHING_DELAY_MS, Math.floor((entries - 1) / BATCHING_RATE));
}
