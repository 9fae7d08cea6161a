import { EntryType, type Message, MessageType } from '../etcd/wire/types.ts';

/**
 * A class of messages that are posted in order. Raft needs no order between classes, so a large
 * append delays neither a heartbeat nor a read.
 */
export type Lane = 'log' | 'proposal' | 'heartbeat' | 'read';

/** Messages per lane, as in rafthttp's queue. Raft tolerates dropped messages. */
const MAX_QUEUED = 64;
/** Merging stops at the size of etcd's own appends (etcdserver raft.go maxSizePerMsg). */
const MAX_MERGED_BYTES = 1024 * 1024;
/** Charged for each entry, so that a message of empty ones is bounded too. */
const ENTRY_OVERHEAD_BYTES = 32;
/** Further proposals wait with their sender, which drops them once their clients have timed out. */
const MAX_WAITING_PROPOSALS = 4;

interface Queued {
  readonly message: Message;
  readonly bytes: number;
}

export function laneOf({ type }: Message): Lane {
  switch (type) {
    case MessageType.Prop:
      return 'proposal';
    case MessageType.Heartbeat:
    case MessageType.HeartbeatResp:
      return 'heartbeat';
    case MessageType.ReadIndex:
    case MessageType.ReadIndexResp:
      return 'read';
    default:
      return 'log';
  }
}

/**
 * The messages that wait to be posted to one member. A POST carries one message and takes a round
 * trip, so each new message is merged into the one before it where that has the same effect. The
 * number of POSTs then depends on the round trip, and not on the write rate.
 */
export class PostQueue {
  readonly #lanes: Record<Lane, Queued[]> = { log: [], proposal: [], heartbeat: [], read: [] };

  /** True if a further proposal would be posted soon. */
  get hasRoom(): boolean {
    return this.#lanes.proposal.length < MAX_WAITING_PROPOSALS;
  }

  has(lane: Lane): boolean {
    return this.#lanes[lane].length > 0;
  }

  /** Returns false if the lane's oldest message was dropped to make room. */
  add(message: Message): boolean {
    const queued = this.#lanes[laneOf(message)];
    const bytes = message.entries.reduce((sum, e) => sum + e.data.length + ENTRY_OVERHEAD_BYTES, 0);
    const last = queued.at(-1);
    const fits = last !== undefined && (bytes === 0 || last.bytes + bytes <= MAX_MERGED_BYTES);
    const merged = fits ? merge(last.message, message) : undefined;
    if (fits && merged) queued[queued.length - 1] = { message: merged, bytes: last.bytes + bytes };
    else queued.push({ message, bytes });
    if (queued.length <= MAX_QUEUED) return true;
    queued.shift();
    return false;
  }

  take(lane: Lane): Message | undefined {
    return this.#lanes[lane].shift()?.message;
  }

  takeAll(): Message[] {
    return Object.values(this.#lanes).flatMap(lane => lane.splice(0).map(each => each.message));
  }
}

/** Returns one message with the effect of both; undefined if there is none. */
function merge(older: Message, newer: Message): Message | undefined {
  if (older.type !== newer.type || older.term !== newer.term) return undefined;
  switch (newer.type) {
    case MessageType.Heartbeat:
    case MessageType.HeartbeatResp:
      return newer;
    case MessageType.AppResp:
      if (older.reject || newer.reject) return undefined;
      return newer.index >= older.index ? newer : older;
    case MessageType.App: {
      if (!continues(older, newer)) return undefined;
      const commit = Math.max(older.commit, newer.commit);
      return { ...older, entries: older.entries.concat(newer.entries), commit };
    }
    case MessageType.Prop:
      if (changesMembers(older) || changesMembers(newer)) return undefined;
      return { ...older, entries: older.entries.concat(newer.entries) };
    default:
      return undefined;
  }
}

/** True if the newer append starts where the older one ends. */
function continues({ index, logTerm, entries }: Message, newer: Message): boolean {
  const lastTerm = entries.at(-1)?.term ?? logTerm;
  return newer.index === index + entries.length && newer.logTerm === lastTerm;
}

/** A membership change is always proposed alone, so its first entry tells. */
function changesMembers({ entries }: Message): boolean {
  return entries[0]?.type !== EntryType.Normal;
}
