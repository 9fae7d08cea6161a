import { compareBytes } from '../../base/model/bytes.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { Places } from './log-map.ts';
import { Progress } from './progress.ts';

const PROBE_MS = 500;
/** The index where each log begins: a member that is probed there answers with its commit index. */
const START = 0;
/** An index beyond any log that members still accept: a member that is probed there answers with its last index. */
const BEYOND = 2 ** 47;

/** The log that the members are to follow. */
export interface LeadersLog {
  /** undefined while a new log is to begin. */
  readonly places: Places | undefined;
  /** The last place. */
  readonly end: number;
  /** The term of messages. */
  readonly term: number;
  /** The first place of this leadership: once a majority has it, all entries before it are committed, too. */
  readonly since: number;
}

export interface FollowersOptions {
  /** Our member that speaks. */
  readonly id: bigint;
  readonly members: readonly bigint[];
  readonly log: () => LeadersLog;
  readonly send: (message: Message) => void;
  /** Called when a member has committed entries that are not in our log. */
  readonly onUnknownHistory: (member: bigint) => void;
}

/** The dialogue with the real members: how far the log of each matches ours, and what a majority has. */
export class Followers {
  readonly #options: FollowersOptions;
  readonly #members: ReadonlyMap<bigint, Progress>;
  #commit = 0;

  constructor(options: FollowersOptions) {
    this.#options = options;
    this.#members = new Map(options.members.map(id => [id, new Progress(id)]));
  }

  /** The last place that a majority has. */
  get commit(): number {
    return this.#commit;
  }

  get all(): readonly Progress[] {
    return [...this.#members.values()];
  }

  /** The members that have streams to us. */
  get there(): readonly Progress[] {
    return this.all.filter(({ state }) => state !== 'away');
  }

  /** True when half of the members or more wait for a database: no majority can serve clients then. */
  get needDatabases(): boolean {
    const waiting = this.all.filter(({ state }) => state === 'behind' || state === 'installing');
    return 2 * waiting.length >= this.#members.size;
  }

  get(id: bigint): Progress | undefined {
    return this.#members.get(id);
  }

  /** Greets all connected members anew: their progress dates from another leadership. */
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

  /** Compares a log that has just begun with those of the members that were asked for their last index. */
  begun(): void {
    for (const member of this.all) {
      if (member.state === 'probing' && member.probe === BEYOND) this.#compare(member);
    }
  }

  /** Gives up the log: members are asked for their last index, so that a new log can begin after it. */
  forget(): void {
    for (const member of this.all) {
      member.end = undefined;
      if (member.state !== 'away' && member.state !== 'greeting') this.#ask(member, BEYOND);
    }
  }

  /** Takes an answer of a connected member. */
  answered(member: Progress, answer: Message): void {
    if (answer.type === MessageType.HeartbeatResp) {
      const isOfNow = compareBytes(answer.context, contextOf(member)) === 0;
      if (member.state === 'greeting' && isOfNow) this.#ask(member, START);
    } else if (member.state === 'following') this.#acknowledged(member, answer);
    else if (member.state === 'probing') this.#probed(member, answer);
  }

  /** Returns an append after `index`, without entries. */
  append(member: Progress, index: number): Message {
    const logTerm = this.#options.log().places?.termAt(index) ?? 0;
    return this.#message(member, { type: MessageType.App, commit: this.#commit, index, logTerm });
  }

  /** Sends a heartbeat. A commit index beyond the member's log would crash it, and its disk may have been lost. */
  #heartbeat(member: Progress): void {
    const commit = member.state === 'following' ? Math.min(member.match, this.#commit) : 0;
    this.#send(member, { type: MessageType.Heartbeat, commit, context: contextOf(member) });
  }

  /** Probes a member whose commit index is known: at the end of our log, or without a log for the end of its own. */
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

  /** Handles a rejected probe. The member's committed entries have to match ours, or lie before our log. */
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
      // Entries were lost on their way.
      this.#ask(member, Math.max(member.match, Math.min(rejectHint, index - 1)));
    }
  }

  /** Commits the entries that a majority has, and tells the members. */
  #advance(): void {
    const { since, end } = this.#options.log();
    const matches = this.all.map(({ match }) => match).sort((a, b) => b - a);
    const place = matches[Math.floor(matches.length / 2)] ?? 0;
    if (place <= this.#commit || place < since) return;
    this.#commit = place;
    for (const member of this.all) {
      // Others are told with the entries that they are sent now.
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

/** The context of a heartbeat: the member's session, which comes back with the answer. */
function contextOf({ session }: Progress): Uint8Array {
  return Uint8Array.of(session >>> 24, session >>> 16, session >>> 8, session);
}
