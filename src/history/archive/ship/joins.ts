import type { HeaderFields } from '../format/header.ts';
import { type Changes, sizeOfChanges } from './tail.ts';

const SMALL_JOIN = 32;
const LARGE_JOIN = 1_024;
/** Beyond this, an object's own cost is small beside that of its contents. */
const JOIN_BYTES = 4 * 1024 ** 2;

/** What a slice holds, and where that begins. */
export interface Span extends Changes, Pick<HeaderFields, 'first' | 'previous' | 'after'> {}

/** Remembers the latest slices of one timeline, so that some can repeat their predecessors. Pure. */
export class Joins {
  readonly #recent: { readonly span: Span; readonly bytes: number }[] = [];
  #bytes = 0;

  /** Takes each slice's own contents in turn, and returns what to store. */
  add(own: Span): Span {
    const number = own.first;
    const bytes = sizeOfChanges(own);
    this.#recent.push({ span: own, bytes });
    this.#bytes += bytes;
    while (this.#bytes > JOIN_BYTES || this.#recent.length > LARGE_JOIN)
      this.#bytes -= this.#recent.shift()?.bytes ?? 0;

    const length = [LARGE_JOIN, SMALL_JOIN].find(each => number % each === 0) ?? 1;
    const fitting = this.#recent.slice(-length).map(({ span }) => span);
    // A reader continues with the slice before `first`, which should be a joined one too.
    const spans = fitting.slice(fitting.length > SMALL_JOIN ? fitting.length % SMALL_JOIN : 0);
    return {
      ...(spans[0] ?? own),
      marks: spans.length > 1 ? spans.flatMap(({ marks }) => marks) : own.marks,
      entries: spans.length > 1 ? spans.flatMap(({ entries }) => entries) : own.entries,
    };
  }
}
