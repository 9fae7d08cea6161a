import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import { pause } from '../../base/util/pause.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Entry, EntryType, MessageType } from '../../etcd/wire/types.ts';
import { requestId } from '../../sources/raft/request-id.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import { formatId, type PeerHttp, peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import {
  type AdoptionView,
  encodeAddition,
  isAdopted,
  isReleased,
  type MembershipStep,
  neutralMembers,
  neutralResponse,
  nextMembershipStep,
} from '../core/adoption.ts';
import { encodeName } from '../core/claim.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import { NeutralLink, PEER_VERSION, postMessage } from './neutral-link.ts';
import type { PlannedCluster } from './record.ts';

const POLL_MS = 25;
const FAILED_POLL_MS = 250;
/** A leader drops a membership change while the previous one is pending. */
const REPROPOSE_MS = 100;

export interface AdopterOptions {
  readonly cluster: PlannedCluster;
  readonly termLimit: number;
  readonly http: PeerHttp;
  readonly logger: Logger;
}

/**
 * Adds virtual members to a running cluster or removes them, and plays the neutral ones meanwhile.
 * core/adoption.ts has the rules. It uses only the members' peer ports, because the client API
 * refuses to add members that would leave the started ones in the minority.
 */
export class Adopter {
  /** While true, the neutral members respond to nothing, so the cluster has no quorum. */
  isSilent = false;
  readonly #options: AdopterOptions;
  /** The virtual members in the order of addition. */
  readonly #virtual: readonly Member[];
  readonly #links = new Map<string, NeutralLink>();
  readonly #views = new Map<Member, AdoptionView>();
  readonly #polled = new Condition();
  /** The members with a proposal in flight. It stays there while they have no leader. */
  readonly #proposingTo = new Set<Member>();
  /** True if the real members differ from the plan, on which the choice of neutral ones depends. */
  #hasOtherMembers = false;
  #proposals = 0;

  constructor(options: AdopterOptions) {
    this.#options = options;
    this.#virtual = options.cluster.virtual.toReversed();
  }

  /** Describes how far each real member is, for an operator. */
  get summary(): string {
    const describe = (member: Member): string => {
      const view = this.#views.get(member);
      return `${member.name} ${view === undefined ? 'has not responded' : `lists ${view.listed} of ${this.#virtual.length} virtual members`}`;
    };
    return this.#options.cluster.real.map(describe).join(', ');
  }

  /** Resolves once the cluster is adopted or released. The neutral members keep responding. */
  async reach(goal: 'adopt' | 'release', until: AbortSignal): Promise<void> {
    const done = new AbortController();
    const signal = AbortSignal.any([until, done.signal]);
    this.#views.clear();
    for (const member of this.#options.cluster.real) void this.#poll(member, signal);
    const total = this.#virtual.length;
    const hasReached = goal === 'adopt' ? isAdopted : isReleased;
    let proposed = { step: '', atMs: 0 };
    try {
      while (!hasReached(total, [...this.#views.values()])) {
        if (goal === 'adopt' && this.#hasOtherMembers)
          throw new SyncerError('SWITCHOVER_FAILED', "the source's members have changed");
        const step = nextMembershipStep(goal, total, [...this.#views.values()]);
        const next = { step: JSON.stringify(step), atMs: performance.now() };
        const isDue = next.step !== proposed.step || next.atMs - proposed.atMs >= REPROPOSE_MS;
        if (step !== undefined && isDue) {
          proposed = next;
          this.#proposeStep(step);
        }
        await this.#polled.next(signal);
      }
    } finally {
      done.abort();
    }
  }

  /** Hands entries to a member, which forwards them to its leader once it has one. */
  async propose(member: Member, entries: readonly Entry[]): Promise<void> {
    const { http, cluster, logger } = this.#options;
    const proposal = raftMessage({
      type: MessageType.Prop,
      from: member.id,
      to: member.id,
      entries,
    });
    await postMessage(http, cluster.clusterId, member, proposal, logger);
  }

  /**
   * Proposes an entry that changes nothing, through every member because a proposal may be lost.
   * It must not be empty: members repeat a pending ReadIndex request after each empty entry, and
   * the surplus responses stall them (core/read-responses.ts).
   */
  proposeNoOp(): void {
    const { real, virtual } = this.#options.cluster;
    const data = encodeName(virtual[0], requestId(virtual[0].id));
    const entry = { type: EntryType.Normal, term: 0, index: 0, data };
    for (const member of real) void this.propose(member, [entry]);
  }

  stop(): void {
    this.isSilent = true;
    for (const link of this.#links.values()) link.stop();
  }

  #proposeStep({ action, position }: MembershipStep): void {
    const idle = [...this.#views.keys()].filter(member => !this.#proposingTo.has(member));
    // Take turns, because a member that responds may still be cut off from the others.
    const via = idle[this.#proposals++ % idle.length];
    const member = this.#virtual[position];
    if (via === undefined || member === undefined) return;
    const id = requestId(member.id);
    const data = action === 'add' ? encodeAddition(member, id) : encodeRemoval(member.id, id);
    this.#proposingTo.add(via);
    void this.propose(via, [{ type: EntryType.ConfChange, term: 0, index: 0, data }]).then(() =>
      this.#proposingTo.delete(via),
    );
  }

  async #poll(member: Member, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        this.#views.set(member, await this.#readView(member, signal));
      } catch (error) {
        this.#views.delete(member);
        this.#options.logger.debug({ reason: errorText(error) }, 'could not read the member list');
      }
      this.#polled.notify();
      // `pause` rejects only on abort, which the loop checks.
      await pause(this.#views.has(member) ? POLL_MS : FAILED_POLL_MS, signal).catch(
        () => undefined,
      );
    }
  }

  async #readView(member: Member, signal: AbortSignal): Promise<AdoptionView> {
    const { http, cluster } = this.#options;
    const [url = ''] = member.peerUrls;
    const isReleasing = await this.#hasRemoved(url, cluster.virtual[0].id);
    const { clusterId, members } = await fetchMembers(http, url);
    if (clusterId !== cluster.clusterId) throw new Error(`${url} belongs to another cluster`);
    signal.throwIfAborted();
    const voters = new Set(members.filter(({ isLearner }) => !isLearner).map(({ id }) => id));
    const listed = this.#virtual.filter(({ id }) => voters.has(id));
    const hasAllReal = cluster.real.every(({ id }) => voters.has(id));
    if (!hasAllReal || voters.size !== cluster.real.length + listed.length)
      this.#hasOtherMembers = true;
    for (const neutral of neutralMembers(this.#virtual))
      if (listed.includes(neutral)) this.#connect(neutral, member);
    return { isReleasing, listed: listed.length };
  }

  /** A member refuses the stream of a removed member with 410. Without X-Raft-To, it opens none. */
  async #hasRemoved(url: string, memberId: bigint): Promise<boolean> {
    const { http, cluster } = this.#options;
    const headers = peerHeaders(
      { clusterId: cluster.clusterId, memberId, peerUrls: [] },
      PEER_VERSION,
    );
    const path = `/raft/stream/message/${formatId(memberId)}`;
    return (await http.get(peerUrl(url, path), headers)).status === 410;
  }

  #connect({ id, peerUrls }: Member, member: Member): void {
    const { http, cluster, termLimit, logger } = this.#options;
    const key = `${id} ${member.id}`;
    if (this.#links.has(key)) return;
    const link = new NeutralLink({
      identity: { clusterId: cluster.clusterId, memberId: id, peerUrls },
      member,
      http,
      logger,
      respond: received => (this.isSilent ? undefined : neutralResponse(received, termLimit)),
    });
    this.#links.set(key, link);
  }
}
