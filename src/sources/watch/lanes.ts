import type { RevisionPart } from './messages.ts';

/** Time after which the events that a progress notification may have overtaken have come. */
const OVERTAKEN_MS = 1_000;

/** The progress of one watch, and its revisions that wait for the other watches. */
interface Lane {
  /** Revision of the last event that came. */
  seen: number;
  /** All events of the watch up to this revision are here, as far as the source says. */
  shown: number;
  readonly waiting: RevisionPart[];
  waitingBytes: number;
  /** A progress notification that may have overtaken events, and when it came. */
  claim: { readonly revision: number; readonly atMs: number } | undefined;
}

/** The revisions that `take` passes on. */
export interface Released {
  /** Revisions newer than all that were released before, in order, each once. */
  readonly whole: readonly RevisionPart[];
  /** Parts of revisions that were already released without them. */
  readonly late: readonly RevisionPart[];
}

/**
 * Brings the revisions of several watches, each of one range of keys, into one order. A source transaction over several
 * ranges is one revision, of which each watch sends its part at its own time: a revision is whole when every watch has
 * reached it. Pure.
 */
export class Lanes {
  readonly #lanes: readonly Lane[];
  #released: number;

  /** @param from all watches begin after this revision */
  constructor(count: number, from: number) {
    this.#lanes = Array.from({ length: count }, () => ({
      seen: from,
      shown: from,
      waiting: [],
      waitingBytes: 0,
      claim: undefined,
    }));
    this.#released = from;
  }

  /** The revision up to which everything was released. */
  get released(): number {
    return this.#released;
  }

  /** The highest revision that any of the watches has shown. */
  get highest(): number {
    return Math.max(...this.#lanes.map(({ shown }) => shown));
  }

  /** Returns the revision up to which all events of a watch are here. */
  shownBy(lane: number): number {
    return this.#laneAt(lane).shown;
  }

  /** Returns the bytes of a watch's revisions that wait for other watches. */
  waitingBytesOf(lane: number): number {
    return this.#laneAt(lane).waitingBytes;
  }

  /** Returns the watches that have not reached a revision. */
  behind(revision: number): readonly number[] {
    return this.#lanes.flatMap(({ shown }, i) => (shown < revision ? [i] : []));
  }

  /**
   * Takes what a watch has sent. Revisions that it has sent before are dropped, as some releases send them again.
   *
   * @param progress a revision up to which the watch has no other events
   */
  add(lane: number, parts: readonly RevisionPart[], progress = 0): void {
    const to = this.#laneAt(lane);
    for (const part of parts) {
      if (part.revision <= to.seen) continue;
      to.waiting.push(part);
      to.waitingBytes += part.bytes.length;
      to.seen = part.revision;
    }
    to.shown = Math.max(to.shown, to.seen, progress);
  }

  /**
   * Takes a progress notification of a release that may send it before the events that it covers. It counts when another one
   * follows OVERTAKEN_MS later with nothing in between: the stream was alive all that time, and had nothing to send.
   */
  claim(lane: number, revision: number, nowMs: number): void {
    const to = this.#laneAt(lane);
    if (to.claim !== undefined && nowMs - to.claim.atMs < OVERTAKEN_MS) return;
    to.shown = Math.max(to.shown, to.claim?.revision ?? 0);
    to.claim = revision > to.shown ? { revision, atMs: nowMs } : undefined;
  }

  /** Records that a read found a range unchanged up to a revision. Events up to it that still arrive cancel out, and are dropped. */
  skipTo(lane: number, revision: number): void {
    const to = this.#laneAt(lane);
    to.seen = Math.max(to.seen, revision);
    to.shown = Math.max(to.shown, revision);
  }

  /** Drops a watch's claim: events have come since, its stream is a new one, or it is not read. */
  doubt(lane: number): void {
    this.#laneAt(lane).claim = undefined;
  }

  /**
   * Releases the revisions that every watch has reached.
   *
   * @param least release up to this revision in any case; other parts of these revisions may then come late
   */
  take(least = 0): Released {
    const upTo = Math.max(least, Math.min(...this.#lanes.map(({ shown }) => shown)));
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
    // Mostly one watch tells each revision once, and in order.
    const isInOrder = (parts[0]?.revision ?? upTo) > before;
    if (this.#lanes.length === 1 && isInOrder) return { whole: parts, late: [] };
    const late = parts.filter(({ revision }) => revision <= before);
    return { whole: joined(parts.filter(({ revision }) => revision > before)), late: joined(late) };
  }

  #laneAt(lane: number): Lane {
    return this.#lanes[lane] as Lane;
  }
}

/** Sorts parts by revision, and joins those of one revision. */
function joined(parts: readonly RevisionPart[]): RevisionPart[] {
  const whole: RevisionPart[] = [];
  for (const part of parts.toSorted((a, b) => a.revision - b.revision)) {
    const last = whole.at(-1);
    if (last?.revision !== part.revision) whole.push(part);
    else whole[whole.length - 1] = { ...last, bytes: Buffer.concat([last.bytes, part.bytes]) };
  }
  return whole;
}
