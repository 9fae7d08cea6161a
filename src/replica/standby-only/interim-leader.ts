import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { startTask } from '../../base/tasks.ts';
import { Condition } from '../../base/util/condition.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { whileAdvancing } from '../../base/util/while-advancing.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import { quorumOf } from '../core/adoption.ts';
import type { HeldRequests } from '../core/held-requests.ts';
import { classifyProposal } from '../core/proposal.ts';
import { afterReset } from '../core/skip-revisions.ts';
import { Setback } from './attempts.ts';
import type { Channel } from './channel.ts';
import { isMajority } from './members.ts';
import { collectResults } from './survey.ts';
import type { Lead } from './take-lead.ts';

const HEARTBEAT_MS = 100;
/** Long, because a repeated batch only adds to the work of a slow member. */
const RESEND_MS = 2_000;
/** The leadership counts as lost when most members have been silent for this long. */
const SILENCE_MS = 5_000;
/** Long, because a member's progress is invisible if its client port is unreachable. */
const STALLED_MS = 120_000;
const BATCH_ENTRIES = 5_000;
/** The limit for the members' own requests, such as logins. Later ones wait for the next leader. */
const MAX_REQUEST_BYTES = 4 * 1024 * 1024;

interface Follower {
  readonly member: Member;
  /** The last index that it has acknowledged. */
  match: number;
  /** When the entries after `match` are due to be sent. */
  dueMs: number;
  heardMs: number;
}

/**
 * Leads the standby for one term, with a log in memory that continues the members' own. It serves
 * reads and logins, and holds clients' writes for the next leader. Its waits throw a `Setback` once
 * the leadership is lost.
 */
export class InterimLeader implements Disposable {
  readonly channel: Channel;
  readonly term: number;
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal;
  readonly #followers: readonly Follower[];
  readonly #writes: HeldRequests<Entry>;
  readonly #ended = new AbortController();
  readonly #advanced = new Condition();
  readonly #timer: NodeJS.Timeout;
  #base: Position;
  #entries: Pick<Entry, 'type' | 'data'>[] = [];
  #commit = 0;
  #requestBytesLeft = MAX_REQUEST_BYTES;

  constructor(channel: Channel, { term, end, followers }: Lead, writes: HeldRequests<Entry>) {
    const heardMs = performance.now();
    this.channel = channel;
    this.term = term;
    this.signal = AbortSignal.any([channel.signal, this.#ended.signal]);
    this.#followers = followers.map(member => ({ member, match: end.index, dueMs: 0, heardMs }));
    this.#writes = writes;
    this.#base = end;
    this.#timer = setInterval(() => this.#tick(), HEARTBEAT_MS);
    channel.listeners.add(this.#receive);
    this.#takeProposals();
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  get followers(): readonly Member[] {
    return this.#followers.map(({ member }) => member);
  }

  /** Appends entries. Resolves once a majority has applied them, with one of those members. */
  async commit(
    entries: readonly Uint8Array[],
    type: Entry['type'] = EntryType.Normal,
  ): Promise<Member> {
    this.#entries = this.#entries.concat(entries.map(data => ({ type, data })));
    this.#sendEntries();
    return await this.#awaitApplied();
  }

  /**
   * Commits a last entry, and restarts the log with a snapshot. Its index depends on committed
   * entries and `jump` alone, so that of a later leader with the largest jump is higher.
   */
  async restartLog(
    last: Uint8Array,
    jump: number,
    sendSnapshot: (to: Member, at: Position, members: readonly Member[]) => Promise<void>,
  ): Promise<void> {
    this.#requestBytesLeft = 0;
    const members = await this.channel.survey.ports.listAt(await this.commit([last]));
    this.#base = { index: afterReset(this.lastIndex, jump), term: this.term };
    this.#entries = [];
    await this.#atMajority(member => sendSnapshot(member, this.#base, members));
    await this.#awaitApplied();
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.channel.listeners.delete(this.#receive);
    this.#ended.abort();
  }

  async #awaitApplied(): Promise<Member> {
    using _ = startTask('waiting for the standby to load its data and apply its log');
    const { signal, lastIndex, channel } = this;
    let reason = 'most members do not store new entries';
    const progress = async (): Promise<string> =>
      `${Math.min(this.#commit, lastIndex)} ${await channel.progress()}`;
    const stalled = (): Error => new Setback(reason);
    return await whileAdvancing({ progress, stallMs: STALLED_MS, stalled, signal }, async until => {
      await this.#advanced.until(() => this.#commit >= lastIndex, { signal: until });
      for (; ; await pause(HEARTBEAT_MS, until)) {
        try {
          return await this.#atMajority(member => channel.survey.ports.awaitApplied(member));
        } catch (error) {
          reason = errorText(error);
        }
      }
    });
  }

  /** Returns the member at which `work` succeeded first. */
  async #atMajority(work: (member: Member) => Promise<void>): Promise<Member> {
    const results = collectResults(this.followers.map(member => work(member).then(() => member)));
    const { values, errors } = await orAborted(results, this.signal);
    const [first] = values;
    if (first !== undefined && isMajority(values.length, this.channel.survey)) return first;
    throw new Setback(errors.map(errorText).join('; ') || 'most members are still behind');
  }

  readonly #receive = (message: Message): void => {
    const { type, from, term, index, reject, entries } = message;
    const follower = this.#followers.find(({ member }) => member.id === from);
    if (type === MessageType.Prop) this.#takeProposals();
    // A PreVote and its response carry a term that the member has not entered.
    if (follower === undefined || type === MessageType.PreVote || type === MessageType.PreVoteResp)
      return;
    if (term > this.term) this.#ended.abort(new Setback('a member has entered a higher term'));
    if (type === MessageType.ReadIndex) {
      const response = { term: this.term, index: this.lastIndex, entries };
      this.channel.send(follower.member, { type: MessageType.ReadIndexResp, ...response });
    }
    if (term !== this.term) return;
    follower.heardMs = performance.now();
    if (type === MessageType.AppResp && !reject) this.#acknowledge(follower, index);
  };

  #takeProposals(): void {
    for (const { from, entries } of this.channel.proposals.take()) {
      for (const entry of entries) {
        const kind = classifyProposal(entry, from);
        if (kind === 'own' && entry.data.length <= this.#requestBytesLeft) {
          this.#requestBytesLeft -= entry.data.length;
          this.#entries.push(entry);
        } else if (kind === 'own' || kind === 'write') this.#writes.add(entry, performance.now());
      }
    }
    this.#sendEntries();
  }

  #acknowledge(follower: Follower, index: number): void {
    if (index <= follower.match || index > this.lastIndex) return;
    follower.match = index;
    follower.dueMs = 0;
    const matches = this.#followers.map(({ match }) => match).sort((a, b) => b - a);
    const stored = matches[quorumOf(this.channel.survey.real.length) - 1] ?? 0;
    // Raft commits the entries of earlier terms only together with one of the current term.
    if (this.#termAt(stored) === this.term) this.#commit = stored;
    for (const each of this.#followers) this.#append(each, 0);
    this.#sendEntries();
    this.#advanced.notify();
  }

  #tick(): void {
    const { channel, term } = this;
    const nowMs = performance.now();
    const heard = this.#followers.filter(({ heardMs }) => nowMs - heardMs < SILENCE_MS);
    if (!isMajority(heard.length, channel.survey))
      this.#ended.abort(new Setback('most members have stopped responding'));
    for (const member of channel.survey.responding)
      channel.send(member, { type: MessageType.Heartbeat, term });
    for (const follower of this.#followers) this.#append(follower, 0);
    this.#sendEntries();
  }

  #sendEntries(): void {
    const nowMs = performance.now();
    for (const follower of this.#followers) {
      if (follower.match === this.lastIndex || nowMs < follower.dueMs) continue;
      follower.dueMs = nowMs + RESEND_MS;
      this.#append(follower, BATCH_ENTRIES);
    }
  }

  /** Only appends carry the commit index: a member that has lost its disk rejects them safely. */
  #append({ member, match }: Follower, count: number): void {
    const { term } = this;
    const index = Math.max(match, this.#base.index);
    const first = index - this.#base.index;
    const entries = this.#entries
      .slice(first, first + count)
      .map(({ type, data }, i) => ({ type, term, index: index + 1 + i, data }));
    const [logTerm, commit] = [this.#termAt(index), Math.min(this.#commit, match)];
    this.channel.send(member, { type: MessageType.App, term, index, logTerm, commit, entries });
  }

  #termAt(index: number): number {
    return index > this.#base.index ? this.term : this.#base.term;
  }
}
