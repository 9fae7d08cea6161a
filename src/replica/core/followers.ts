import { compareBytes } from '../../base/model/bytes.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { Places } from './log-map.ts';
import { Progress } from './progress.ts';

const PROBE_MS = 500;
/** A member that is probed at this index responds with its commit index. */
const START = 0;
/**
 * An index beyond the end of any log, but still accepted by etcd. A member that is probed here
 * responds with its last index.
 */
const BEYOND = 2 ** 47;

/** The leader's log, as the followers need to see it. */
export interface LeadersLog {
  /** undefined until a new log has been started. */
  readonly places: Places | undefined;
  readonly end: number;
  /** The term that outgoing messages carry. */
  readonly term: number;
  /**
   * The index of the first entry of this leadership. Once a majority has it, all earlier entries
   * are committed too.
   */
  readonly since: number;
}

export interface FollowersOptions {
  /** The virtual member that acts as the leader. */
  readonly id: bigint;
  readonly members: readonly bigint[];
  readonly log: () => LeadersLog;
  readonly send: (message: Message) => void;
  /** Called when a member has committed entries that are not in the leader's log. */
  readonly onUnknownHistory: (member: bigint) => void;
}

/** Tracks the replication progress of the real members, and derives the commit index from it. */
export class Followers {
  readonly #options: FollowersOptions;
  readonly #members: ReadonlyMap<bigint, Progress>;
  #commit = 0;

  constructor(options: FollowersOptions) {
    this.#options = options;
    this.#members = new Map(options.members.map(id => [id, new Progress(id)]));
  }

  /** The highest index that a majority of the real members has stored. */
  get commit(): number {
    return this.#commit;
  }

  get all(): readonly Progress[] {
    return [...this.#members.values()];
  }

  get there(): readonly Progress[] {
    return this.all.filter(({ state }) => state !== 'away');
  }

  /**
   * True if at least half of the members are waiting for a snapshot, so that no majority can serve
   * clients.
   */
  get needDatabases(): boolean {
    const waiting = this.all.filter(({ state }) => state === 'behind' || state === 'installing');
    return 2 * waiting.length >= this.#members.size;
  }

  get(id: bigint): Progress | undefined {
    return this.#members.get(id);
  }

  /**
   * Restarts the handshake with all connected members, whose recorded progress belongs to an
   * earlier leadership or log.
   */
  greetAll(): void {
    for (const member of this.there) this.greet(member);
  }

  greet(member: Progress): void {
    member.reset('greeting');
    this.#heartbeat(member);
  }

  tick(nowMs: number, isCutOff: boolean): void {
    for (const member of this.there) {
      if (!isCutOff || member.state !== 'following') this.#heartbeat(member);
      if (member.state !== 'probing' || nowMs - member.probedMs < PROBE_MS) continue;
      member.probedMs = nowMs;
      this.#probe(member);
    }
  }

  /**
   * Call this when a new log has been started. Probes the members that were asked for their last
   * index against it.
   */
  begun(): void {
    for (const member of this.all) {
      if (member.state === 'probing' && member.probe === BEYOND) this.#compare(member);
    }
  }

  /**
   * Call this when the log is discarded. Asks the members for their last index, so that the new log
   * can start after it.
   */
  forget(): void {
    for (const member of this.all) {
      member.end = undefined;
      if (member.state !== 'away' && member.state !== 'greeting') this.#ask(member, BEYOND);
    }
  }

  /** Handles a MsgHeartbeatResp or MsgAppResp from a connected member. */
  answered(member: Progress, answer: Message): void {
    if (answer.type === MessageType.HeartbeatResp) {
      const isOfNow = compareBytes(answer.context, contextOf(member)) === 0;
      if (member.state === 'greeting' && isOfNow) this.#ask(member, START);
    } else if (member.state === 'following') this.#acknowledged(member, answer);
    else if (member.state === 'probing') this.#probed(member, answer);
  }

  /** Builds a MsgApp without entries, with `index` as the preceding index. */
  append(member: Progress, index: number): Message {
    const logTerm = this.#options.log().places?.termAt(index) ?? 0;
    return this.#message(member, { type: MessageType.App, commit: this.#commit, index, logTerm });
  }

  /**
   * Sends a heartbeat. It carries no commit index beyond what the member has acknowledged in this
   * session: the member may have lost its disk, and etcd panics on a commit index beyond its log.
   */
  #heartbeat(member: Progress): void {
    const commit = member.state === 'following' ? Math.min(member.match, this.#commit) : 0;
    this.#send(member, { type: MessageType.Heartbeat, commit, context: contextOf(member) });
  }

  /**
   * Continues with a member whose commit index is known: probes it at the leader's last index or,
   * if there is no log yet, asks for the member's own last index.
   */
  #compare(member: Progress): void {
    const { places, end } = this.#options.log();
    if (places === undefined) this.#ask(member, BEYOND);
    else if (member.committed > end) this.#options.onUnknownHistory(member.id);
    else this.#ask(member, end);
  }

  #ask(member: Progress, place: number): void {
    member.ask(place);
    this.#probe(member);
  }

  #probe(member: Progress): void {
    const { probe } = member;
    const { places, term } = this.#options.log();
    const logTerm = { [START]: 0, [BEYOND]: term }[probe] ?? places?.termAt(probe);
    if (logTerm === undefined) member.state = 'behind';
    else this.#send(member, { type: MessageType.App, index: probe, logTerm });
  }

  #probed(member: Progress, answer: Message): void {
    const { reject, index, rejectHint } = answer;
    if (member.probe === START) {
      member.committed = index;
      this.#compare(member);
    } else if (reject && index === member.probe) {
      member.end = rejectHint;
      const { places } = this.#options.log();
      if (places !== undefined) this.#mismatched(member, places, answer);
    } else if (!reject && index === member.probe) {
      member.follow(index);
      this.#advance();
    }
  }

  /**
   * Handles a rejected probe. The member's committed entries must either match the leader's log or
   * precede its base.
   */
  #mismatched(member: Progress, places: Places, { index, rejectHint, logTerm }: Message): void {
    const { committed, id } = member;
    if (index <= committed) {
      this.#options.onUnknownHistory(id);
      return;
    }
    const highest = Math.min(rejectHint, index - 1);
    const hint = places.lastWithTermAtMost(highest, logTerm || places.lastTerm) ?? 0;
    const next = Math.max(hint, committed);
    if (next < places.base.index) member.state = 'behind';
    else this.#ask(member, next);
  }

  #acknowledged(member: Progress, { reject, index, rejectHint }: Message): void {
    if (!reject) {
      member.acknowledged(Math.min(index, member.next - 1));
      this.#advance();
    } else if (index > member.match) {
      // Entries were lost in transit.
      this.#ask(member, Math.max(member.match, Math.min(rejectHint, index - 1)));
    }
  }

  /**
   * Advances the commit index to the highest entry that a majority has, and notifies the members.
   */
  #advance(): void {
    const { since, end } = this.#options.log();
    const matches = this.all.map(({ match }) => match).sort((a, b) => b - a);
    const place = matches[Math.floor(matches.length / 2)] ?? 0;
    if (place <= this.#commit || place < since) return;
    this.#commit = place;
    for (const member of this.all) {
      // Members that still lack entries get the new commit index with their next append.
      if (member.state !== 'following' || member.next <= end) continue;
      this.#options.send(this.append(member, member.next - 1));
    }
  }

  #send(member: Progress, fields: Partial<Message> & Pick<Message, 'type'>): void {
    this.#options.send(this.#message(member, fields));
  }

  #message(to: Progress, fields: Partial<Message> & Pick<Message, 'type'>): Message {
    const { id, log } = this.#options;
    return raftMessage({ from: id, to: to.id, term: log().term, ...fields });
  }
}

/**
 * Encodes the member's session number as a heartbeat context, which the member echoes in its
 * response.
 */
function contextOf({ session }: Progress): Uint8Array {
  return Uint8Array.of(session >>> 24, session >>> 16, session >>> 8, session);
}
