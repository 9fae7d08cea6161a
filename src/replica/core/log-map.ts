import type { Position } from '../../base/model/position.ts';
import { EntryType } from '../../etcd/wire/types.ts';

const NORMAL = EntryType.Normal;

/**
 * The part of the standby's log that belongs to one term. It starts with injected entries (`own`),
 * which etcd-syncer adds itself, such as the members' logins and membership changes. It continues
 * with source entries, one for one, until the next span starts. Spans are stored on disk under
 * these field names.
 */
export interface Span {
  readonly term: number;
  /** The standby index of the span's first entry. */
  readonly first: number;
  readonly own: readonly Uint8Array[];
  /** The raftpb.EntryType of the injected entries in `own`. */
  readonly type: number;
  /**
   * The index of the last source entry before this span. If the previous span ends earlier, the
   * entries in between have no effect and are omitted.
   */
  readonly source: number;
}

/** An encoded ConfChange, and its standby index. */
export interface LoggedChange {
  readonly index: number;
  readonly data: Uint8Array;
}

/** The stored form of a log map. */
export interface LogMapRecord {
  readonly base: Position;
  readonly spans: readonly Span[];
}

/**
 * Consecutive entries that can be sent in one append: either injected entries (`own`) or source
 * entries.
 */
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
 * Maps the indexes of the standby's log to source entries and injected entries, so that etcd-syncer
 * can lead the standby without storing a second log. Injected entries shift the indexes, which is
 * why a standby index differs from the source index of the same entry. No other process uses a
 * span's term, so a member that has an entry of that term also has the same preceding entries as
 * this map.
 */
export class LogMap {
  /** The index of the last membership change; 0 if no span has one. */
  readonly lastChangeIndex: number;
  /** The position just before the first span. Entries up to here exist only in snapshots. */
  #base: Position;
  /** In ascending order, and never empty. */
  #spans: Span[];

  constructor({ base, spans }: LogMapRecord) {
    this.#base = base;
    this.#spans = [...spans];
    const changes = spans.findLast(({ type }) => type === EntryType.ConfChange);
    this.lastChangeIndex = changes === undefined ? 0 : changes.first + changes.own.length - 1;
  }

  /**
   * Creates the map of a log that starts with a snapshot at `base`, holding the source's state at
   * index `source`.
   */
  static afterSnapshot(base: Position, source: number): LogMap {
    return new LogMap({
      base,
      spans: [{ term: base.term, first: base.index + 1, own: [], type: NORMAL, source }],
    });
  }

  get record(): LogMapRecord {
    return { base: this.#base, spans: [...this.#spans] };
  }

  get base(): Position {
    return this.#base;
  }

  /** Number of spans. */
  get size(): number {
    return this.#spans.length;
  }

  /** The membership changes, oldest first. */
  get changes(): readonly LoggedChange[] {
    return this.#spans
      .filter(({ type }) => type === EntryType.ConfChange)
      .flatMap(({ first, own }) => own.map((data, i) => ({ index: first + i, data })));
  }

  get lastTerm(): number {
    return this.#last.term;
  }

  /**
   * The source index at which the last span started. The end of the log cannot be derived with
   * fewer source entries.
   */
  get requiredSourceIndex(): number {
    return this.#last.source;
  }

  /** True if some source entry between the spans has no standby index. */
  get omitsEntries(): boolean {
    return this.#spans.some(({ source, first }, i) => {
      const previous = this.#spans[i - 1];
      return previous !== undefined && standbyIndexOf(previous, source) >= first;
    });
  }

  /** Returns the last standby index, given that source entries up to `source` are mapped. */
  end(source: number): number {
    return standbyIndexOf(this.#last, source);
  }

  /** Creates a span that starts after `end(source)`. */
  next(term: number, own: readonly Uint8Array[], source: number, type: number = NORMAL): Span {
    if (term <= this.lastTerm || source < this.requiredSourceIndex) {
      throw new RangeError(
        `a span in term ${term} at source index ${source} cannot follow the span in term ${this.lastTerm}`,
      );
    }
    return { term, first: this.end(source) + 1, own, type, source };
  }

  /** Returns the spans that have an injected entry after `index`. */
  spansAfter(index: number): readonly Span[] {
    const at = this.#spans.findLastIndex(({ first, own }) => first + own.length - 1 <= index);
    return this.#spans.slice(at + 1);
  }

  /** Returns the index of the injected entry that is this very array. */
  indexOf(data: Uint8Array): number | undefined {
    const span = this.#spans.findLast(({ own }) => own.includes(data));
    return span && span.first + span.own.indexOf(data);
  }

  /** Returns a copy with `span` appended. */
  with(span: Span): LogMap {
    return new LogMap({ base: this.#base, spans: [...this.#spans, span] });
  }

  /** Returns the term of the entry at `index`; undefined before the base. */
  termAt(index: number): number | undefined {
    if (index < this.#base.index) return undefined;
    return this.#spanAt(index)?.term ?? this.#base.term;
  }

  /**
   * Returns the run that starts at `index`; undefined at or before the base, where no entry can be
   * sent.
   */
  runAt(index: number): Run | undefined {
    const at = this.#spans.findLastIndex(({ first }) => first <= index);
    const span = this.#spans[at];
    if (span === undefined) return undefined;
    const { term, first, own, type, source } = span;
    const skipped = index - first;
    if (skipped < own.length) return { kind: 'own', term, type, data: own.slice(skipped) };
    const end = this.#spans[at + 1]?.first ?? Number.POSITIVE_INFINITY;
    return { kind: 'source', term, from: source + skipped - own.length + 1, count: end - index };
  }

  /**
   * Returns the standby position of a snapshot of the source at index `source`; undefined before
   * the base.
   */
  positionOf(source: number): Position | undefined {
    const at = this.#spans.findLastIndex(each => each.source < source);
    const span = this.#spans[at];
    if (span === undefined) return source === this.#spans[0]?.source ? this.#base : undefined;
    // An omitted entry has the position of the last one before it.
    const end = (this.#spans[at + 1]?.first ?? Number.POSITIVE_INFINITY) - 1;
    return { index: Math.min(standbyIndexOf(span, source), end), term: span.term };
  }

  /** Returns the index of the last source entry at or before standby index `index`. */
  sourceAt(index: number): number {
    const span = this.#spanAt(index);
    if (span === undefined) return (this.#spans[0] as Span).source;
    return span.source + Math.max(0, index - span.first - span.own.length + 1);
  }

  /** Like `sourceAt`, but returns undefined unless this log has that very entry. */
  sourceOf({ index, term }: Position): number | undefined {
    return this.termAt(index) === term ? this.sourceAt(index) : undefined;
  }

  /**
   * Returns the highest index up to `index` whose term is at most `term`; undefined if it is before
   * the base.
   */
  lastWithTermAtMost(index: number, term: number): number | undefined {
    let last = index;
    for (const span of [...this.#spans].reverse()) {
      if (span.first > last) continue;
      if (span.term <= term) return last;
      last = span.first - 1;
    }
    return last >= this.#base.index && this.#base.term <= term ? this.#base.index : undefined;
  }

  /** Returns the map without the spans that end before `index`. */
  trimmed(index: number): LogMap {
    const keep = Math.max(
      0,
      this.#spans.findLastIndex(({ first }) => first <= index),
    );
    const [before, first] = [this.#spans[keep - 1], this.#spans[keep]];
    if (before === undefined || first === undefined) return this;
    const base = { index: first.first - 1, term: before.term };
    return new LogMap({ base, spans: this.#spans.slice(keep) });
  }

  get #last(): Span {
    return this.#spans.at(-1) as Span;
  }

  #spanAt(index: number): Span | undefined {
    return this.#spans.findLast(({ first }) => first <= index);
  }
}

function standbyIndexOf({ first, own, source }: Span, sourceIndex: number): number {
  return first + own.length - 1 + sourceIndex - source;
}
