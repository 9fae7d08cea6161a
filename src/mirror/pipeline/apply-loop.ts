import { setTimeout as byClock } from 'node:timers/promises';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { Step } from '../../base/model/position.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { State } from '../../storage/state/state.ts';
import { MAX_SILENT_BYTES } from '../../storage/state/state.ts';
import type { Steps } from '../source/stream.ts';
import { effectsOf } from '../writer/planner/effects.ts';
import type { Checkpoint } from '../writer/types.ts';
import type { DestinationWriter } from '../writer/writer.ts';
import { applySilently } from './apply-silently.ts';
import type { SnapshotInstall } from './snapshot-install.ts';

/** Changes in memory that are not confirmed; above it we wait for the destination. */
const MAX_OVERLAY_BYTES = 64 * 1024 * 1024;
/**
 * The longest wait for further entries to gather before they are applied. A batch costs this process as much as some
 * hundred entries, and the destination an fsync.
 */
const MAX_GATHERING_MS = 20;
/** Entries per millisecond from which on it pays to let more gather. */
const GATHERED_RATE = 1.5;
/** Entries applied in one go before the event loop gets a turn: answers of the destination wait no longer than that. */
const TURN_MS = 3;

export interface ApplyLoopOptions {
  readonly steps: Steps;
  readonly state: State;
  readonly writer: DestinationWriter;
  readonly filter: KeyFilter;
  /** Called with the result of each entry that is sent. */
  readonly onApplied: (applied: Applied) => void;
  /**
   * Called once, when `isReady`: entries that the destination had already have moved the state, and no batch reports
   * them.
   */
  readonly onReady?: () => void;
  readonly install: Pick<SnapshotInstall, 'isDue' | 'run' | 'compareWithState'>;
  /** The source's committed index, as its leader told it after the start; undefined until the leader has answered. */
  readonly sourceIndex: () => number | undefined;
  /** Replaces the real timer. */
  readonly sleep?: (milliseconds: number) => Promise<unknown>;
}

/** Number of recent writes of which a key is remembered: enough to find out who writes. */
const NAMED_WRITES = 3;

/**
 * Turns committed entries into effects, in order. Entries up to the destination's checkpoint only move the state: the
 * destination has their effects already.
 */
export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  readonly #abort = new AbortController();
  readonly #revokedSilently = new Set<bigint>();
  #commit = 0;
  #resume: (() => void) | undefined;
  #writes = 0;
  /** One key of each of the last three writes, as a ring. */
  readonly #writtenKeys: (ByteString | undefined)[] = [];
  #isReady = false;

  constructor(options: ApplyLoopOptions) {
    this.#options = options;
  }

  /** The destination has what was confirmed before the start, with its leases. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Nothing that came of the source is left to apply. */
  get isIdle(): boolean {
    return this.#resume !== undefined;
  }

  /** Entries sent so far with which clients changed keys. A lease that ends takes keys along, but is nobody's write. */
  get writes(): number {
    return this.#writes;
  }

  /** A key that each of the newest `count` writes changed, the newest first; three at the most, each once. */
  writtenKeys(count: number): readonly ByteString[] {
    const newest = Array.from({ length: Math.min(count, NAMED_WRITES) }, (_, i) => {
      return this.#writtenKeys[(this.#writes - 1 - i) % NAMED_WRITES];
    });
    return [...new Set(newest.filter(key => key !== undefined))];
  }

  /** Entries up to `index` may be applied. */
  committed(index: number): void {
    this.#commit = Math.max(this.#commit, index);
    this.#resume?.();
  }

  /** Wakes the loop: a snapshot is pending, or the leader has told the source's position. */
  wake(): void {
    this.#resume?.();
  }

  stop(): void {
    this.#abort.abort();
    this.#resume?.();
  }

  /** Applies until stopped. Rejects with the first error, which a retry cannot fix. */
  async run(checkpoint: Checkpoint): Promise<void> {
    const { writer, state, install, sleep = byClock } = this.#options;
    await writer.keepLeases(state.confirmedReader);
    await this.#catchUpSilently(checkpoint);
    if (this.#abort.signal.aborted) return;
    await writer.reconcileLeases(state.confirmedReader);
    this.#isReady = true;
    this.#options.onReady?.();
    while (!this.#abort.signal.aborted) {
      if (install.isDue) {
        await install.run();
        continue;
      }
      await writer.room();
      await this.#overlayRoom();
      await this.#takeBeside();
      const commit = this.#commit;
      const entries = await this.#next(commit);
      await this.#applyAll(entries);
      const waitMs = gatheringMs(entries.length);
      if (waitMs > 0 && state.resolved.index >= commit) await sleep(waitMs);
    }
  }

  /**
   * Moves the state to entry `index`, which both the log and the destination have. For a promotion without the source,
   * when the destination is ahead of the log and there is nothing to send.
   */
  async moveState(index: number, checkpoint: Checkpoint): Promise<void> {
    const { state } = this.#options;
    while (state.resolved.index < index && !this.#abort.signal.aborted) {
      for (const entry of await this.#next(index)) {
        await this.#applySilently(entry, checkpoint);
        if (state.overlayBytes > MAX_SILENT_BYTES) await state.confirmResolved();
      }
      await state.confirmResolved();
    }
  }

  /**
   * Brings the state to the destination's position, from snapshots and entries. A destination that was left on its way to
   * a snapshot that we do not have is compared with the newest state: with an older one, keys would be deleted that the
   * source has. Leases are revoked only after that, since live keys there may still be bound to leases that have ended
   * since.
   */
  async #catchUpSilently(checkpoint: Checkpoint): Promise<void> {
    const { state, install, writer, sourceIndex } = this.#options;
    const { signal } = this.#abort;
    const isHalfWay = (): boolean => writer.checkpoint?.seeding !== undefined;
    const target = (): number => {
      const { index } = writer.checkpoint?.seeding ?? checkpoint;
      if (index > 0 || !isHalfWay()) return Math.max(index, checkpoint.index);
      // Our own commit index says little: after a start without a log it is 0.
      return sourceIndex() ?? Number.POSITIVE_INFINITY;
    };
    while (install.isDue || state.resolved.index < target()) {
      if (install.isDue) {
        if (isHalfWay()) await state.confirmResolved();
        else await this.#confirmSilent();
        await install.run();
        continue;
      }
      for (const entry of await this.#next(Math.min(this.#commit, target()))) {
        await this.#applySilently(entry, checkpoint);
        if (state.overlayBytes > MAX_SILENT_BYTES) await state.confirmResolved();
      }
      if (signal.aborted) return;
      // Stay before a revoke until the destination has made it: after a crash only the log can remind us.
      if (this.#revokedSilently.size === 0) await state.confirmResolved();
    }
    if (isHalfWay()) {
      await state.confirmResolved();
      await install.compareWithState();
    }
    await this.#confirmSilent();
    await state.confirm(state.resolved.index, writer.checkpoint?.index ?? checkpoint.index);
  }

  /** Revokes the leases that a crashed process left at the destination, then confirms the state up to here. */
  async #confirmSilent(): Promise<void> {
    const { state, writer } = this.#options;
    const leftOver = [...this.#revokedSilently].filter(id => state.getLease(id) === undefined);
    await writer.revokeLeftOver(leftOver);
    this.#revokedSilently.clear();
    await state.confirmResolved();
  }

  /** The next committed entries up to `limit`; waits for the first. Empty when stopped. */
  async #next(limit: number): Promise<readonly Step[]> {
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

  /** A snapshot may take the log away while it is read. */
  async #read(from: number, to: number): Promise<readonly Step[]> {
    try {
      return await this.#options.steps.read(from, to);
    } catch (error) {
      if (this.#options.install.isDue) return [];
      throw error;
    }
  }

  async #takeBeside(): Promise<void> {
    const { steps, writer } = this.#options;
    if (steps.beside === undefined) return;
    const beside = steps.beside();
    if (beside !== undefined) await this.#submitBeside(beside);
    // Such changes are not told again after a crash, so a lease may also be too short from before our start.
    await writer.lengthenLeases(
      beside?.changes.filter(change => change.kind === 'lease-ttl') ?? [],
    );
  }

  async #submitBeside(beside: Applied): Promise<void> {
    const { state, writer } = this.#options;
    // The state must not have an auth change before the destination, since only leases are compared at a start. So drain
    // first: a batch at the same position that was confirmed later would confirm this change too.
    if (beside.changes.some(({ kind }) => kind === 'auth')) {
      await writer.drain(Number.POSITIVE_INFINITY);
    }
    if (this.#abort.signal.aborted) return;
    this.#take({ ...state.resolved, type: 0, data: EMPTY_BYTES }, beside);
  }

  async #overlayRoom(): Promise<void> {
    const { state } = this.#options;
    while (state.overlayBytes > MAX_OVERLAY_BYTES && !this.#abort.signal.aborted) {
      await new Promise(resolve => setTimeout(resolve, 5));
    }
  }

  /** Applies entries for TURN_MS at a time; in between, the event loop gets a turn. */
  async #applyAll(entries: readonly Step[]): Promise<void> {
    let next = 0;
    while (next < entries.length) {
      // Few entries may lead to many effects: each change of a user brings all users along.
      await this.#options.writer.room();
      if (this.#abort.signal.aborted) return;
      next = await this.#applyTurn(entries, next);
      await yieldTurn();
    }
  }

  /** Applies entries for up to TURN_MS. Returns the array index of the first entry that is left. */
  async #applyTurn(entries: readonly Step[], from: number): Promise<number> {
    const { signal } = this.#abort;
    const endMs = performance.now() + TURN_MS;
    let next = from;
    for (; next < entries.length && performance.now() < endMs; next += 1) {
      const entry = entries[next] as Step;
      const resolving = this.#options.steps.decide(entry);
      // Not awaited unless it has to be: that would cost more than most entries do.
      const applied = resolving instanceof Promise ? await resolving : resolving;
      if (signal.aborted) break;
      this.#take(entry, applied);
    }
    return next;
  }

  /** Moves the state and the writer's queue in one step: once the state is at an entry, the writer has its effects. */
  #take(entry: Step, applied: Applied): void {
    const { state, filter, writer, onApplied } = this.#options;
    const position = { index: entry.index, term: entry.term };
    const effects = effectsOf(position, applied, filter, state, entry);
    onApplied(applied);
    if (isWrite(applied)) {
      this.#writtenKeys[this.#writes % NAMED_WRITES] = changedKey(applied);
      this.#writes += 1;
    }
    state.advance(effects.position, applied.changes);
    writer.submit(effects);
  }

  async #applySilently(entry: Step, checkpoint: Checkpoint): Promise<void> {
    for (const change of await applySilently(entry, checkpoint, this.#options)) {
      if (change.kind === 'lease-revoke') this.#revokedSilently.add(change.id);
    }
  }
}

function isWrite({ changes }: Applied): boolean {
  return (
    changes.some(({ kind }) => kind === 'revision') &&
    !changes.some(({ kind }) => kind === 'lease-revoke')
  );
}

function changedKey({ changes }: Applied): ByteString | undefined {
  for (const change of changes) {
    if (change.kind === 'put' || change.kind === 'delete') return change.key;
    if (change.kind === 'delete-keys') return change.keys[0];
  }
  return undefined;
}

/**
 * Returns the milliseconds to wait for further entries, given how many came last: the time in which as many come again at
 * GATHERED_RATE. Below that rate fewer come and the wait shrinks to 0; above it the wait grows to its maximum.
 */
function gatheringMs(entries: number): number {
  return Math.min(MAX_GATHERING_MS, Math.floor((entries - 1) / GATHERED_RATE));
}
