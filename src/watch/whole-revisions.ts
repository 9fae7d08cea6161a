import type { RevisionPart, WatchMessage } from './messages.ts';

/**
 * Joins revisions that the source sent in pieces. The source splits a revision only across fragments, and marks the
 * last one: until that comes, the newest revision may go on in the next message.
 */
export class WholeRevisions {
  #open: RevisionPart[] = [];

  /** The revisions that are whole with this message, in order. */
  add({ parts, isFragment }: Pick<WatchMessage, 'parts' | 'isFragment'>): RevisionPart[] {
    const whole: RevisionPart[] = [];
    for (const part of parts) {
      if (this.#open.length > 0 && this.#open[0]?.revision !== part.revision) this.#close(whole);
      this.#open.push(part);
    }
    if (!isFragment) this.#close(whole);
    return whole;
  }

  #close(whole: RevisionPart[]): void {
    const [first, ...more] = this.#open;
    if (first === undefined) return;
    this.#open = [];
    whole.push(
      more.length === 0
        ? first
        : { ...first, bytes: Buffer.concat([first, ...more].map(({ bytes }) => bytes)) },
    );
  }
}
