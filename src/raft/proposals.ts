import { ConfChangeType, encodeConfChange } from '../etcd/wire/conf-change.ts';
import { message as raftMessage } from '../etcd/wire/raft-message.ts';
import type { Entry, Message } from '../etcd/wire/types.ts';
import { EntryType, MessageType } from '../etcd/wire/types.ts';

const NO_NODE = 0n;

/**
 * Builds the learner's own requests to the leader. Each method returns undefined while there is no
 * leader.
 */
export class Proposals {
  readonly #id: bigint;
  readonly #leader: () => bigint;

  constructor(id: bigint, leader: () => bigint) {
    this.#id = id;
    this.#leader = leader;
  }

  /**
   * Requests the leader's commit index (raft ReadOnlySafe). Once the entries up to that index are
   * applied, every write acknowledged to a client before the request has been seen.
   */
  readIndex(context: Uint8Array, leader = this.#leader()): Message | undefined {
    return this.#buildMessage(leader, MessageType.ReadIndex, entry(EntryType.Normal, context));
  }

  /**
   * Proposes removing this learner from the cluster. `requestId` must be unique and non-zero: a
   * proposal without one crashes every member.
   */
  leave(requestId: bigint): Message | undefined {
    const data = encodeConfChange({
      id: requestId,
      type: ConfChangeType.RemoveNode,
      nodeId: this.#id,
      context: new Uint8Array(0),
    });
    return this.#buildMessage(this.#leader(), MessageType.Prop, entry(EntryType.ConfChange, data));
  }

  /**
   * Proposes a normal entry. The caller must ensure that `data` is valid. Returns undefined for
   * empty data.
   */
  propose(data: Uint8Array): Message | undefined {
    if (data.length === 0) return undefined;
    return this.#buildMessage(this.#leader(), MessageType.Prop, entry(EntryType.Normal, data));
  }

  #buildMessage(leader: bigint, type: number, proposed: Entry): Message | undefined {
    if (leader === NO_NODE) return undefined;
    return raftMessage({ type, to: leader, from: this.#id, entries: [proposed] });
  }
}

/** Builds an entry without index or term, which the leader assigns. */
function entry(type: number, data: Uint8Array): Entry {
  return { type, term: 0, index: 0, data };
}
