import type { Position } from '../../base/model/position.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { CAMPAIGN_TRANSFER } from '../../raft/vote.ts';

const HEARTBEAT_MS = 100;
/** Clients are waiting, and a refusal only means that entries are still in flight. */
const RETRY_MS = 10;
/** If a member keeps refusing for a round trip plus this long, the entries are not in flight. */
const REFUSAL_MS = 60;

export interface FenceOptions {
  /** The virtual member that will lead the fenced cluster. */
  readonly id: bigint;
  /** The real members. */
  readonly members: readonly bigint[];
  /** The cluster's leader and term, as the learner knows them. */
  readonly leader: bigint;
  readonly term: number;
}

/**
 * Stops an adopted cluster (adoption.ts) and finds the end of its log. The neutral members must
 * already be silent, so that the cluster can neither commit nor elect.
 *
 * 1. A vote request deposes the leader, which thereby stops appending and renewing leases. It grants
 *    the vote once the learner has its whole log.
 * 2. Empty appends in the old term check that each follower has that log too. A higher term would
 *    make a follower drop the leader's last appends.
 *
 * Entries that all members have are never overwritten, so the whole log then counts as committed
 * and no write in flight is lost. The fence appends nothing, so it can be lifted.
 */
export class Fence {
  readonly #options: FenceOptions;
  /** The members that have not confirmed the end of the log. */
  readonly #unconfirmed: Set<bigint>;
  /** The end of the leader's log; undefined until it has granted its vote. */
  #end: Position | undefined;
  /** When each member first and last refused. */
  readonly #refusals = new Map<bigint, { readonly firstMs: number; readonly lastMs: number }>();
  #startedMs: number | undefined;
  /** The time of the latest tick, which stands in for that of a response. */
  #nowMs = 0;
  #roundTripMs: number | undefined;
  #isOvertaken = false;
  #requestedMs = Number.NEGATIVE_INFINITY;
  #heartbeatMs = Number.NEGATIVE_INFINITY;

  constructor(options: FenceOptions) {
    this.#options = options;
    this.#unconfirmed = new Set(options.members);
  }

  /** The last entry of every member's log; undefined until all of them have confirmed it. */
  get end(): Position | undefined {
    return this.#unconfirmed.size === 0 && !this.#isOvertaken ? this.#end : undefined;
  }

  get unconfirmed(): readonly bigint[] {
    return [...this.#unconfirmed];
  }

  /** True if an election began at the same time. The fence has then failed. */
  get isOvertaken(): boolean {
    return this.#isOvertaken;
  }

  /**
   * True if the leader was deposed before it had sent its last entries to a follower or the
   * learner. Only another leader can do that, so the fence has to be lifted and repeated.
   */
  get isTooEarly(): boolean {
    return this.unconfirmed.some(id => {
      const { firstMs = 0, lastMs = 0 } = this.#refusals.get(id) ?? {};
      return lastMs - firstMs >= (this.#roundTripMs ?? 0) + REFUSAL_MS;
    });
  }

  /** @param last the end of the learner's log */
  tick(nowMs: number, last: Position): readonly Message[] {
    const messages: Message[] = [];
    this.#startedMs ??= nowMs;
    this.#nowMs = nowMs;
    if (nowMs - this.#requestedMs >= RETRY_MS) {
      this.#requestedMs = nowMs;
      messages.push(...this.#requests(last));
    }
    if (this.#end !== undefined && nowMs - this.#heartbeatMs >= HEARTBEAT_MS) {
      this.#heartbeatMs = nowMs;
      // With a leader, the members keep their watches open and forward their clients' writes.
      const heartbeat = { type: MessageType.Heartbeat };
      messages.push(...this.#options.members.map(id => this.#messageTo(id, heartbeat)));
    }
    return messages;
  }

  /** @param last the end of the learner's log */
  step({ type, from, term, index, reject }: Message, last: Position): readonly Message[] {
    const isResponse = type === MessageType.VoteResp || type === MessageType.AppResp;
    if (!isResponse || !this.#unconfirmed.has(from)) return [];
    if (term > this.#termOf(from) || last.term > this.#options.term) this.#isOvertaken = true;
    const lastMs = this.#nowMs;
    this.#roundTripMs ??= lastMs - (this.#startedMs ?? lastMs);
    if (reject)
      this.#refusals.set(from, { firstMs: this.#refusals.get(from)?.firstMs ?? lastMs, lastMs });
    if (this.#isOvertaken || reject || term !== this.#termOf(from)) return [];
    if (from !== this.#options.leader) {
      if (index === this.#end?.index) this.#unconfirmed.delete(from);
      return [];
    }
    if (type !== MessageType.VoteResp) return [];
    this.#end = last;
    this.#unconfirmed.delete(from);
    return this.#requests(last);
  }

  /** Returns the message that makes the deposed leader campaign without waiting for its timeout. */
  lift(): Message {
    return this.#messageTo(this.#options.leader, { type: MessageType.TimeoutNow });
  }

  #requests(last: Position): readonly Message[] {
    if (this.#end === undefined) {
      const vote = { type: MessageType.Vote, context: CAMPAIGN_TRANSFER };
      const log = { index: last.index, logTerm: last.term };
      return [this.#messageTo(this.#options.leader, { ...vote, ...log })];
    }
    const probe = { type: MessageType.App, index: this.#end.index, logTerm: this.#end.term };
    return this.unconfirmed.map(id => this.#messageTo(id, probe));
  }

  /** Only the deposed leader moves to the next term. */
  #termOf(member: bigint): number {
    const { leader, term } = this.#options;
    return member === leader ? term + 1 : term;
  }

  #messageTo(to: bigint, fields: Partial<Message> & Pick<Message, 'type'>): Message {
    return raftMessage({ from: this.#options.id, to, term: this.#termOf(to), ...fields });
  }
}
