import type { Position } from '../../base/model/position.ts';
import { EntryType } from '../../etcd/wire/types.ts';

const NORMAL = EntryType.Normal;

/** A stretch of the standby's log in one term: entries of our own, then those of the source, one for one and without an end. */
export interface Span {
  readonly term: number;
  /** The place of its first entry. */
  readonly first: number;
  readonly own: readonly Uint8Array[];
  /** Type of the own entries, as raftpb.EntryType has it. */
  readonly type: number;
  /** The last entry of the source before the own ones. */
  readonly source: number;
}

/** The places as they are written to disk. */
export interface PlacesRecord {
  readonly base: Position;
  readonly spans: readonly Span[];
}

/** The entry at a place, and the following ones that can be sent with it. */
export type Run =
  | {
      readonly kind: 'own';
      readonly term: number;
      readonly type: number;
      readonly data: readonly Uint8Array[];
    }
  | {
      readonly kind: 'source';
      readonly term: number;
      /** The source's index of the first entry. */
      readonly from: number;
      readonly count: number;
    };

/**
 * Maps the places (indexes) of the standby's log to entries, from the source's log and a few numbers. Each span has a
 * term that no other process uses, so a member that holds an entry of that term holds the same entries before it as
 * this map.
 */
export class Places {
  /** The place before the first span: earlier entries are in databases only. */
  #base: Position;
  /** Ascending; never empty. */
  #spans: Span[];

  constructor({ base, spans }: PlacesRecord) {
    this.#base = base;
    this.#spans = [...spans];
  }

  /** The log of a standby whose members begin with a database at `base`, which has the source's state at entry `source`. */
  static behind(base: Position, source: number): Places {
    return new Places({
      base,
      spans: [{ term: base.term, first: base.index + 1, own: [], type: NORMAL, source }],
    });
  }

  get record(): PlacesRecord {
    return { base: this.#base, spans: [...this.#spans] };
  }

  get base(): Position {
    return this.#base;
  }

  /** Number of spans. */
  get size(): number {
    return this.#spans.length;
  }

  get lastTerm(): number {
    return this.#last.term;
  }

  /** The source's entry after which the last span began: a process with fewer entries can't derive the log's end. */
  get newestSource(): number {
    return this.#last.source;
  }

  /** The last place when the source's entries up to `source` have one. */
  end(source: number): number {
    return placeIn(this.#last, source);
  }

  /** Returns a span that begins after `end(source)`. */
  next(term: number, own: readonly Uint8Array[], source: number, type: number = NORMAL): Span {
    if (term <= this.lastTerm || source < this.newestSource) {
      throw new RangeError(`term ${term} from ${source} behind ${this.lastTerm}`);
    }
    return { term, first: this.end(source) + 1, own, type, source };
  }

  /** The log with one span more. */
  with(span: Span): Places {
    return new Places({ base: this.#base, spans: [...this.#spans, span] });
  }

  /** The term of the entry at a place; undefined before the base. */
  termAt(place: number): number | undefined {
    if (place < this.#base.index) return undefined;
    return this.#spanAt(place)?.term ?? this.#base.term;
  }

  /** The run that begins at a place; undefined up to the base: such an entry can't be sent. */
  runAt(place: number): Run | undefined {
    const at = this.#spans.findLastIndex(({ first }) => first <= place);
    const span = this.#spans[at];
    if (span === undefined) return undefined;
    const { term, first, own, type, source } = span;
    const skipped = place - first;
    if (skipped < own.length) return { kind: 'own', term, type, data: own.slice(skipped) };
    const end = this.#spans[at + 1]?.first ?? Number.POSITIVE_INFINITY;
    return { kind: 'source', term, from: source + skipped - own.length + 1, count: end - place };
  }

  /** The position of a database with the source's state at entry `source`; undefined = before the base. */
  positionOf(source: number): Position | undefined {
    const span = this.#spans.findLast(each => each.source < source);
    if (span !== undefined) return { index: placeIn(span, source), term: span.term };
    return source === this.#spans[0]?.source ? this.#base : undefined;
  }

  /** The last entry of the source at or before a place. */
  sourceAt(place: number): number {
    const span = this.#spanAt(place);
    if (span === undefined) return (this.#spans[0] as Span).source;
    return span.source + Math.max(0, place - span.first - span.own.length + 1);
  }

  /** The last place up to `place` whose term is at most `term`; undefined = it is before the base. */
  lastWithTermAtMost(place: number, term: number): number | undefined {
    let last = place;
    for (const span of [...this.#spans].reverse()) {
      if (span.first > last) continue;
      if (span.term <= term) return last;
      last = span.first - 1;
    }
    return last >= this.#base.index && this.#base.term <= term ? this.#base.index : undefined;
  }

  /** The log without spans that end before `place`. */
  trimmed(place: number): Places {
    const keep = Math.max(
      0,
      this.#spans.findLastIndex(({ first }) => first <= place),
    );
    const [before, first] = [this.#spans[keep - 1], this.#spans[keep]];
    if (before === undefined || first === undefined) return this;
    const base = { index: first.first - 1, term: before.term };
    return new Places({ base, spans: this.#spans.slice(keep) });
  }

  get #last(): Span {
    return this.#spans.at(-1) as Span;
  }

  #spanAt(place: number): Span | undefined {
    return this.#spans.findLast(({ first }) => first <= place);
  }
}

function placeIn({ first, own, source }: Span, entry: number): number {
  return first + own.length - 1 + entry - source;
}
