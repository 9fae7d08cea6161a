import type { Position } from '../../../src/base/model/position.ts';
import { type Entry, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import type { MessageFields } from './message.ts';

/** raftLog in etcd-io/raft's log.go. Entries are on disk as soon as they are appended. */
export class RaftLog {
  base: Position;
  commit: number;
  #entries: Entry[] = [];

  constructor(base: Position) {
    this.base = base;
    this.commit = base.index;
  }

  get lastIndex(): number {
    return this.base.index + this.#entries.length;
  }

  get last(): Position {
    return { index: this.lastIndex, term: this.#entries.at(-1)?.term ?? this.base.term };
  }

  termAt(index: number): number | undefined {
    if (index <= this.base.index) return index === this.base.index ? this.base.term : undefined;
    return this.#entries[index - this.base.index - 1]?.term;
  }

  /** Returns the entries after `after`, up to and including `last`. */
  slice(after: number, last = this.lastIndex): Entry[] {
    return this.#entries.slice(after - this.base.index, last - this.base.index);
  }

  append(entry: Pick<Entry, 'type' | 'term' | 'data'>): void {
    const { type, term, data } = entry;
    this.#entries.push({ type, term, index: this.lastIndex + 1, data });
  }

  /** Discards the entries up to and including `index`. */
  compact(index: number): void {
    const term = this.termAt(index);
    if (term === undefined) return;
    this.#entries = this.slice(index);
    this.base = { index, term };
  }

  /** Discards the entries after `index`. */
  truncate(index: number): void {
    this.#entries.length = index - this.base.index;
  }

  copy(): RaftLog {
    const copy = new RaftLog(this.base);
    copy.#entries = [...this.#entries];
    return copy;
  }

  commitTo(index: number): void {
    if (index > this.lastIndex) throw new Error(`panic: tocommit(${index}) is out of range`);
    this.commit = Math.max(this.commit, index);
  }

  isUpToDate({ index, logTerm }: Message): boolean {
    const { last } = this;
    return logTerm > last.term || (logTerm === last.term && index >= last.index);
  }

  /** raft.handleAppendEntries and raftLog.maybeAppend. Returns the fields of the response. */
  handleAppend({ from: to, index, logTerm, entries, commit }: Message): MessageFields {
    const type = MessageType.AppResp;
    if (index < this.commit) return { type, to, index: this.commit };
    if (this.termAt(index) !== logTerm) {
      const rejectHint = this.findConflictByTerm(Math.min(index, this.lastIndex), logTerm);
      return { type, to, index, reject: true, rejectHint, logTerm: this.termAt(rejectHint) ?? 0 };
    }
    for (const entry of entries) {
      if (this.termAt(entry.index) === entry.term) continue;
      if (entry.index <= this.commit)
        throw new Error(`panic: entry ${entry.index} conflicts with a committed entry`);
      this.truncate(entry.index - 1);
      this.#entries.push(entry);
    }
    this.commitTo(Math.min(commit, index + entries.length));
    return { type, to, index: index + entries.length };
  }

  findConflictByTerm(from: number, term: number): number {
    let index = from;
    while ((this.termAt(index) ?? 0) > term) index -= 1;
    return index;
  }
}
