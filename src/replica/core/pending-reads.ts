import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import type { LogMap } from './log-map.ts';

interface PendingRead {
  readonly member: bigint;
  readonly context: Uint8Array;
  /** The source index that the read must reflect. */
  readonly source: number;
}

/** The members' ReadIndex requests that wait for a source entry to get its standby index. */
export class PendingReads {
  #reads: PendingRead[] = [];

  get isEmpty(): boolean {
    return this.#reads.length === 0;
  }

  add(read: PendingRead): void {
    this.#reads.push(read);
  }

  clear(): void {
    this.#reads = [];
  }

  /** Removes the reads up to source entry `lastMapped`, and returns their responses. */
  answer(logMap: LogMap, lastMapped: number, from: bigint, term: number): readonly Message[] {
    const known = this.#reads.filter(({ source }) => source <= lastMapped);
    this.#reads = this.#reads.filter(({ source }) => source > lastMapped);
    return known.map(({ member: to, context, source }) => {
      const position = logMap.positionOf(source) ?? logMap.base;
      // A member list is read linearizably too.
      const index = Math.max(position.index, logMap.lastChangeIndex);
      const entries = [{ type: EntryType.Normal, term: 0, index: 0, data: context }];
      return raftMessage({ type: MessageType.ReadIndexResp, from, to, term, index, entries });
    });
  }
}
