import { compareBytes } from '../../base/model/bytes.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { LogMap } from './log-map.ts';
import { Progress } from './progress.ts';
import type { Batch } from './types.ts';

const PROBE_INTERVAL_MS = 500;
/** A member that is probed at this index responds with its commit index. */
const COMMIT_PROBE = 0;
/**
 * An index beyond the end of any log, but still accepted by etcd. A member that is probed here
 * responds with its last index.
 */
const LAST_INDEX_PROBE = 2 ** 47;

/** The leader's log, as the followers need to see it. */
export interface LeaderLog {
  /**
   * Maps standby indexes to their entries, since the leader stores no log. undefined while there is
   * no log: a new one starts from a snapshot of the source.
   */
  readonly logMap: LogMap | undefined;
  readonly lastIndex: number;
  /** The term that outgoing messages carry. */
  readonly term: number;
  /**
   * The index of the first entry appended since the last election was won. Once a majority has it,
   * all earlier entries are committed too.
   */
  readonly leadershipStart: number;
}

export interface FollowersOptions {
  /** The member ID under which etcd-syncer leads. */
  readonly id: bigint;
  readonly members: readonly bigint[];
  readonly log: () => LeaderLog;
  readonly send: (message: Message) => void;
  /** Called when a member has committed entries that are not in the leader's log. */
  readonly onUnknownHistory: (member: bigint) => void;
}

/**
 * The part of `Leader` that tracks how far each real member (an actual etcd server of the standby)
 * has replicated, and derives the commit index from that. A member that connects is greeted with a
 * heartbeat, probed with empty appends to find where its log matches, and then either follows or
 * needs a snapshot. progress.ts lists these states.
 */
export class Followers {
  readonly #options: FollowersOptions;
  #members: ReadonlyMap<bigint, Progress>;
  #commit = 0;

  constructor(options: FollowersOptions) {
    this.#options = options;
    this.#members = new Map(options.members.map(id => [id, new Progress(id)]));
  }

  /** The highest index that a majority of the voters has stored. */
  get commit(): number {
    return this.#commit;
  }

  get all(): readonly Progress[] {
    return [...this.#members.values()];
  }

  get voters(): readonly Progress[] {
    return this.all.filter(({ isVoter }) => isVoter);
  }

  /** True if a majority of the voters is connected. */
  get hasQuorum(): boolean {
    return this.#isMajority(({ state }) => state !== 'away');
  }

  get connected(): readonly Progress[] {
    return this.all.filter(({ state }) => state !== 'away');
  }

  /**
   * True if at least half of the members are waiting for a snapshot, so that no majority can serve
   * clients.
   */
  get isWaitingForSnapshots(): boolean {
    return !this.#isMajority(({ state }) => state !== 'behind' && state !== 'installing');
  }

  /** True if every connected member is following. */
  get doAllFollow(): boolean {
    return this.connected.every(({ state }) => state === 'following');
  }

  /** True if a majority is connected, and every connected member has reported its last index. */
  get areLastIndexesKnown(): boolean {
    return this.hasQuorum && this.connected.every(({ lastIndex }) => lastIndex !== undefined);
  }

  /** The highest standby index that all following members have, and a majority too. */
  get minMatch(): number {
    const following = this.all.filter(({ state }) => state === 'following');
    return Math.min(this.commit, ...following.map(({ match }) => match));
  }

  get(id: bigint): Progress | undefined {
    return this.#members.get(id);
  }

  /** The members that stay keep their progress. */
  setMembers(voters: readonly bigint[], nonVoters: readonly bigint[]): void {
    const ids = [...voters, ...nonVoters];
    this.#members = new Map(ids.map(id => [id, this.get(id) ?? new Progress(id)]));
    for (const member of this.all) member.isVoter = voters.includes(member.id);
  }

  /**
   * Restarts the handshake with all connected members, whose recorded progress belongs to an
   * earlier leadership or log.
   */
  greetAll(): void {
    for (const member of this.connected) this.greet(member);
  }

  greet(member: Progress): void {
    member.reset('greeting');
    this.#heartbeat(member);
  }

  tick(nowMs: number, withholdHeartbeats: boolean): void {
    for (const member of this.connected) {
      if (!withholdHeartbeats || member.state !== 'following') this.#heartbeat(member);
      const isUnacknowledged = member.state === 'following' && member.match < member.next - 1;
      if (member.state !== 'probing' && !isUnacknowledged) continue;
      if (nowMs - member.probedMs < PROBE_INTERVAL_MS) continue;
      member.probedMs = nowMs;
      // If the last append or its response was lost, no later entry may come to reveal that.
      if (isUnacknowledged) this.#options.send(this.#emptyAppend(member, member.next - 1));
      else this.#sendProbe(member);
    }
  }

  /**
   * Call this when a new log has been started. Members that were only asked for their last index,
   * because there was no log to compare with, are now probed against it.
   */
  onLogStarted(): void {
    for (const member of this.all) {
      if (member.state === 'probing' && member.probe === LAST_INDEX_PROBE)
        this.#probeAgainstLog(member);
    }
  }

  /**
   * Call this when the log is discarded. Asks the members for their last index, so that the new log
   * can start after it.
   */
  onLogDiscarded(): void {
    for (const member of this.all) {
      member.lastIndex = undefined;
      if (member.state !== 'away' && member.state !== 'greeting')
        this.#startProbe(member, LAST_INDEX_PROBE);
    }
  }

  /** Handles a MsgHeartbeatResp or MsgAppResp from a connected member. */
  handleResponse(member: Progress, response: Message): void {
    if (response.type === MessageType.HeartbeatResp) {
      const isCurrentSession = compareBytes(response.context, heartbeatContext(member)) === 0;
      if (member.state === 'greeting' && isCurrentSession) this.#startProbe(member, COMMIT_PROBE);
    } else if (member.state === 'following') this.#handleAppendResponse(member, response);
    else if (member.state === 'probing') this.#handleProbeResponse(member, response);
  }

  /**
   * True if the member must not get a snapshot at `index` yet. It would take that index for committed,
   * and could never follow a later leader that has another entry there. Voters do not wait while they
   * have a quorum, because the commit may depend on their snapshots.
   */
  mustAwaitCommit(id: bigint, index: number): boolean {
    return index > this.#commit && !(this.get(id)?.isVoter === true && this.hasQuorum);
  }

  /** Returns false if the member needs no snapshot, or cannot take the one at `index`. */
  beginInstall(id: bigint, index: number): boolean {
    const member = this.get(id);
    if (member?.state !== 'behind' || index <= member.committed) return false;
    if (this.mustAwaitCommit(id, index)) return false;
    member.state = 'installing';
    return true;
  }

  /** See `Leader.next`. */
  nextBatch(id: bigint): Batch | undefined {
    const member = this.get(id);
    if (member?.state !== 'following' || !member.canSend) return undefined;
    const { logMap, lastIndex } = this.#options.log();
    const { session, next: first } = member;
    const run = first <= lastIndex ? logMap?.runAt(first) : undefined;
    if (run === undefined || run.kind === 'own') return run && { session, first, run };
    return { session, first, run: { ...run, count: Math.min(run.count, lastIndex - first + 1) } };
  }

  /** See `Leader.prepareAppend`. */
  prepareAppend(id: bigint, batch: Batch, count: number, bytes: number): Message | undefined {
    const member = this.get(id);
    const isWanted = member?.state === 'following' && member.session === batch.session;
    if (!isWanted || member.next !== batch.first) return undefined;
    member.sent(batch.first + count - 1, bytes);
    return this.#emptyAppend(member, batch.first - 1);
  }

  /** Builds a MsgApp without entries, with `index` as the preceding index. */
  #emptyAppend(member: Progress, index: number): Message {
    const logTerm = this.#options.log().logMap?.termAt(index) ?? 0;
    return this.#message(member, { type: MessageType.App, commit: this.#commit, index, logTerm });
  }

  /**
   * Sends a heartbeat. It carries no commit index beyond what the member has acknowledged in this
   * session: the member may have lost its disk, and etcd panics on a commit index beyond its log.
   */
  #heartbeat(member: Progress): void {
    const commit = member.state === 'following' ? Math.min(member.match, this.#commit) : 0;
    this.#send(member, { type: MessageType.Heartbeat, commit, context: heartbeatContext(member) });
  }

  /**
   * Continues with a member whose commit index is known: probes it at the leader's last index or,
   * if there is no log yet, asks for the member's own last index.
   */
  #probeAgainstLog(member: Progress): void {
    const { logMap, lastIndex } = this.#options.log();
    if (logMap === undefined) this.#startProbe(member, LAST_INDEX_PROBE);
    else if (member.committed > lastIndex) this.#options.onUnknownHistory(member.id);
    else this.#startProbe(member, lastIndex);
  }

  #startProbe(member: Progress, index: number): void {
    member.becomeProbing(index);
    this.#sendProbe(member);
  }

  #sendProbe(member: Progress): void {
    const { probe } = member;
    const { logMap, term } = this.#options.log();
    const logTerm = { [COMMIT_PROBE]: 0, [LAST_INDEX_PROBE]: term }[probe] ?? logMap?.termAt(probe);
    if (logTerm === undefined) member.state = 'behind';
    else this.#send(member, { type: MessageType.App, index: probe, logTerm });
  }

  #handleProbeResponse(member: Progress, response: Message): void {
    const { reject, index, rejectHint } = response;
    if (member.probe === COMMIT_PROBE) {
      // A late rejection names the index of an earlier probe, not the commit index.
      if (reject && index !== COMMIT_PROBE) return;
      member.committed = index;
      this.#probeAgainstLog(member);
    } else if (reject && index === member.probe) {
      member.lastIndex = rejectHint;
      const { logMap } = this.#options.log();
      if (logMap !== undefined) this.#handleMismatch(member, logMap, response);
    } else if (!reject && index === member.probe) {
      member.becomeFollowing(index);
      this.maybeCommit();
    } else if (!reject && index > member.probe && index <= this.#options.log().lastIndex) {
      // A member answers a probe below its commit index with that index, so it would never match.
      this.#startProbe(member, index);
    }
  }

  /**
   * Handles a rejected probe by probing at a lower index. If that would be before the start of the
   * leader's log, the member needs a snapshot. A mismatch among its committed entries means that it
   * has a different history.
   */
  #handleMismatch(member: Progress, logMap: LogMap, { index, rejectHint, logTerm }: Message): void {
    const { committed, id } = member;
    if (index <= committed) {
      this.#options.onUnknownHistory(id);
      return;
    }
    const highest = Math.min(rejectHint, index - 1);
    const hint = logMap.lastWithTermAtMost(highest, logTerm || logMap.lastTerm) ?? 0;
    const next = Math.max(hint, committed);
    if (next < logMap.base.index) member.state = 'behind';
    else this.#startProbe(member, next);
  }

  #handleAppendResponse(member: Progress, { reject, index, rejectHint }: Message): void {
    if (!reject) {
      member.acknowledged(Math.min(index, member.next - 1));
      this.maybeCommit();
    } else if (index > member.match) {
      // Entries were lost in transit.
      this.#startProbe(member, Math.max(member.match, Math.min(rejectHint, index - 1)));
    }
  }

  /**
   * Advances the commit index to the highest entry that a majority has, and notifies the members.
   */
  maybeCommit(): void {
    const { leadershipStart, lastIndex } = this.#options.log();
    const matches = this.voters.map(({ match }) => match).sort((a, b) => b - a);
    const index = matches[Math.floor(matches.length / 2)] ?? 0;
    if (index <= this.#commit || index < leadershipStart) return;
    this.#commit = index;
    for (const member of this.all) {
      // Members that still lack entries get the new commit index with their next append.
      if (member.state !== 'following' || member.next <= lastIndex) continue;
      this.#options.send(this.#emptyAppend(member, member.next - 1));
    }
  }

  #isMajority(counts: (voter: Progress) => boolean): boolean {
    const { voters } = this;
    return 2 * voters.filter(counts).length > voters.length;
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
function heartbeatContext({ session }: Progress): Uint8Array {
  return Uint8Array.of(session >>> 24, session >>> 16, session >>> 8, session);
}
