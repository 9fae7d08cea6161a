import type { RevisionPart } from './messages.ts';

/** Time within which events that a progress notification overtook are assumed to arrive. */
const OVERTAKEN_MS = 1_000;

/**
 * The state of one watch: its progress, and its revisions that are waiting for the other watches.
 */
interface Lane {
  /** Revision of the last event received. */
  lastEventRevision: number;
  /** According to the source, all events of this watch up to this revision have been received. */
  reached: number;
  readonly waiting: RevisionPart[];
  waitingBytes: number;
  /**
   * A progress notification that is not trusted yet, because it may have overtaken events. `atMs`
   * is its arrival time.
   */
  pendingProgress: { readonly revision: number; readonly atMs: number } | undefined;
}

/** The result of `release`. */
export interface Released {
  /** Revisions newer than all that were released before, in order and without duplicates. */
  readonly complete: readonly RevisionPart[];
  /** Parts of revisions that were already released without them. */
  readonly late: readonly RevisionPart[];
}

/**
 * Merges the events of several watches, one per key range, into one sequence of revisions. A
 * transaction that spans several ranges is one revision, but each watch delivers its part
 * independently, so a revision is complete only when every watch has reached it. A "lane" is the
 * state of one watch, addressed by the index of its range. Pure.
 */
export class RevisionMerger {
  readonly #lanes: readonly Lane[];
  #released: number;

  /** @param from all watches begin after this revision */
  constructor(count: number, from: number) {
    this.#lanes = Array.from({ length: count }, () => ({
      lastEventRevision: from,
      reached: from,
      waiting: [],
      waitingBytes: 0,
      pendingProgress: undefined,
    }));
    this.#released = from;
  }

  /** The revision up to which everything has been released. */
  get released(): number {
    return this.#released;
  }

  /** The highest revision that any watch has reached. */
  get highest(): number {
    return Math.max(...this.#lanes.map(({ reached }) => reached));
  }

  /** Returns the revision up to which all events of a watch have been received. */
  reachedBy(lane: number): number {
    return this.#laneAt(lane).reached;
  }

  /** Returns the size of a watch's revisions that are waiting for other watches. */
  waitingBytesOf(lane: number): number {
    return this.#laneAt(lane).waitingBytes;
  }

  /** Returns the watches that have not reached a revision. */
  lanesBehind(revision: number): readonly number[] {
    return this.#lanes.flatMap(({ reached }, i) => (reached < revision ? [i] : []));
  }

  /**
   * Adds what a watch has delivered. Duplicate revisions, which some etcd versions send, are
   * dropped.
   *
   * @param progress a revision up to which the watch has no further events
   */
  add(lane: number, parts: readonly RevisionPart[], progress = 0): void {
    const watch = this.#laneAt(lane);
    for (const part of parts) {
      if (part.revision <= watch.lastEventRevision) continue;
      watch.waiting.push(part);
      watch.waitingBytes += part.bytes.length;
      watch.lastEventRevision = part.revision;
    }
    watch.reached = Math.max(watch.reached, watch.lastEventRevision, progress);
  }

  /**
   * Adds a progress notification from an etcd version that may send it before the events it covers.
   * It is accepted once another follows OVERTAKEN_MS later with no events in between: the stream
   * was then alive all that time and had nothing to send.
   */
  notePendingProgress(lane: number, revision: number, nowMs: number): void {
    const watch = this.#laneAt(lane);
    if (watch.pendingProgress !== undefined && nowMs - watch.pendingProgress.atMs < OVERTAKEN_MS)
      return;
    watch.reached = Math.max(watch.reached, watch.pendingProgress?.revision ?? 0);
    watch.pendingProgress = revision > watch.reached ? { revision, atMs: nowMs } : undefined;
  }

  /**
   * Records that a read found a range unchanged up to a revision. Any events up to it that still
   * arrive have no net effect, like a put and a delete of the same key, and are dropped.
   */
  skipTo(lane: number, revision: number): void {
    const watch = this.#laneAt(lane);
    watch.lastEventRevision = Math.max(watch.lastEventRevision, revision);
    watch.reached = Math.max(watch.reached, revision);
  }

  /**
   * Discards a watch's pending progress notification, because events have arrived since, or its stream
   * is new or paused.
   */
  dropPendingProgress(lane: number): void {
    this.#laneAt(lane).pendingProgress = undefined;
  }

  /**
   * Releases the revisions that every watch has reached.
   *
   * @param forceUpTo release up to this revision regardless; other parts of these revisions may
   *   then arrive late
   */
  release(forceUpTo = 0): Released {
    const upTo = Math.max(forceUpTo, Math.min(...this.#lanes.map(({ reached }) => reached)));
    const parts: RevisionPart[] = [];
    for (const lane of this.#lanes) {
      const { waiting } = lane;
      let count = 0;
      while (count < waiting.length && (waiting[count] as RevisionPart).revision <= upTo)
        count += 1;
      for (const part of waiting.splice(0, count)) {
        parts.push(part);
        lane.waitingBytes -= part.bytes.length;
      }
    }
    const before = this.#released;
    this.#released = Math.max(before, upTo);
    // Fast path: a single watch normally delivers each revision once, in order.
    const isInOrder = (parts[0]?.revision ?? upTo) > before;
    if (this.#lanes.length === 1 && isInOrder) return { complete: parts, late: [] };
    const late = parts.filter(({ revision }) => revision <= before);
    return {
      complete: joinByRevision(parts.filter(({ revision }) => revision > before)),
      late: joinByRevision(late),
    };
  }

  #laneAt(lane: number): Lane {
    return this.#lanes[lane] as Lane;
  }
}

/** Sorts parts by revision, and joins those of one revision. */
function joinByRevision(parts: readonly RevisionPart[]): RevisionPart[] {
  const complete: RevisionPart[] = [];
  for (const part of parts.toSorted((a, b) => a.revision - b.revision)) {
    const last = complete.at(-1);
    if (last?.revision !== part.revision) complete.push(part);
    else
      complete[complete.length - 1] = { ...last, bytes: Buffer.concat([last.bytes, part.bytes]) };
  }
  return complete;
}
