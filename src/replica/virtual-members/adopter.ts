import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import { type Entry, EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import {
  type AdoptionGoal,
  type AdoptionPlan,
  type AdoptionView,
  encodeNoOp,
  haveEnoughResponded,
  isAdoptable,
  isAdopted,
  isReleased,
  isSettling,
  neutralMembers,
  neutralResponse,
  nextMembershipStep,
  quorumOf,
} from '../core/adoption.ts';
import { encodeName } from '../core/claim.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { MemberViews } from './member-views.ts';
import { NeutralLink } from './neutral-link.ts';

const POLL_MS = 25;
const FAILED_POLL_MS = 250;
/** A leader drops a membership change while the previous one is pending. */
const REPROPOSE_MS = 100;
/** How long a release waits for the remaining members, once it is durable on a majority. */
const STRAGGLER_MS = 1_000;

export interface AdopterOptions {
  readonly cluster: {
    readonly clusterId: bigint;
    readonly real: readonly Member[];
    /** The first one is added last. */
    readonly virtual: readonly Member[];
  };
  /** See `neutralResponse`. */
  readonly termLimit: number;
  /** See `AdoptionPlan`. */
  readonly absentCount?: number;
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
  readonly #plan: AdoptionPlan;
  readonly #ports: PeerPorts;
  readonly #links = new Map<string, NeutralLink>();
  /** The members with a proposal in flight. It stays there while they have no leader. */
  readonly #proposingTo = new Set<bigint>();
  #views: MemberViews;
  #proposed = { step: '', atMs: 0, count: 0 };

  constructor(options: AdopterOptions) {
    const { http, cluster, absentCount, logger } = options;
    const idsOf = (members: readonly Member[]): bigint[] => members.map(({ id }) => id);
    this.#options = options;
    this.#plan = {
      real: idsOf(cluster.real),
      virtual: idsOf(cluster.virtual).reverse(),
      absentCount,
    };
    this.#ports = new PeerPorts(http, cluster.clusterId, logger);
    this.#views = new MemberViews(this.#ports, this.#plan, cluster.real);
  }

  /** Describes how far each real member is, for an operator. */
  get summary(): string {
    return this.#views.summary;
  }

  /** True once the neutral members would hear this member campaign. */
  isListeningTo({ id }: Member): boolean {
    const links = this.#plan.virtual.flatMap(
      virtual => this.#links.get(linkKey(virtual, id)) ?? [],
    );
    return links.length > 0 && links.every(({ isOpen }) => isOpen);
  }

  /**
   * Resolves once every real member lists all virtual members. The neutral ones keep responding.
   * Throws SWITCHOVER_FAILED as soon as that cannot succeed, because the cluster depends on them.
   */
  async adopt(signal: AbortSignal): Promise<void> {
    let hasBegun = false;
    const advance = ({ all, summary }: MemberViews): boolean => {
      // After an interrupted switchover, lagging members catch up only while the neutral ones respond.
      if (!hasBegun && isSettling(this.#plan, all)) return false;
      if (!all.every(view => isAdoptable(this.#plan, view)))
        throw new SyncerError('SWITCHOVER_FAILED', "the cluster's members have changed");
      const doAllRespond = haveEnoughResponded(this.#plan, all);
      if (hasBegun && !doAllRespond)
        throw new SyncerError('SWITCHOVER_FAILED', `a member has failed: ${summary}`);
      hasBegun = doAllRespond;
      if (hasBegun) this.#proposeNextStep('adopt');
      return isAdopted(this.#plan, all);
    };
    await this.#pollUntil(advance, (member, until) => this.#read(member, until), signal);
  }

  /**
   * Resolves once the cluster has no virtual members, and would have none after a power loss.
   * Returns the minority that has not confirmed this yet.
   */
  async release(signal: AbortSignal): Promise<readonly Member[]> {
    const durable = new Set<bigint>();
    const poll = async (member: Member, until: AbortSignal): Promise<void> => {
      const hasReleased = async (): Promise<boolean> =>
        isReleased(this.#plan, await this.#read(member, until));
      if (!(await hasReleased())) durable.delete(member.id);
      else if (!durable.has(member.id)) {
        await this.#syncCommitIndex(member);
        if (await hasReleased()) durable.add(member.id);
      }
    };
    let majoritySinceMs: number | undefined;
    const advance = ({ members, responding, isReplaced }: MemberViews): boolean => {
      this.#proposeNextStep('release');
      const isDurable = ({ id }: Member): boolean => durable.has(id);
      if (members.filter(isDurable).length < quorumOf(members.length)) return isReplaced;
      majoritySinceMs ??= performance.now();
      return responding.every(isDurable) || performance.now() - majoritySinceMs >= STRAGGLER_MS;
    };
    await this.#pollUntil(advance, poll, signal);
    return this.#views.members.filter(({ id }) => !durable.has(id));
  }

  /** Resolves once no member would forget a virtual member in a crash. They must have a leader. */
  async makeAdoptionDurable(signal: AbortSignal): Promise<void> {
    const pending = new Set(this.#plan.real);
    const poll = async (member: Member, until: AbortSignal): Promise<void> => {
      await this.#read(member, until);
      if (pending.has(member.id)) await this.#syncCommitIndex(member);
      pending.delete(member.id);
    };
    await this.#pollUntil(() => pending.size <= (this.#plan.absentCount ?? 0), poll, signal);
  }

  /** Hands entries to a member, which forwards them to its leader once it has one. Never rejects. */
  async propose(member: Member, entries: readonly Entry[]): Promise<void> {
    await this.#ports.tryPropose(member, entries);
  }

  /** Proposes repeatable requests through every member, because a proposal may be lost. */
  async proposeToAll(members: readonly Member[], requests: readonly Uint8Array[]): Promise<void> {
    const entries = requests.map(data => entryOf(EntryType.Normal, data));
    await Promise.all(members.map(member => this.propose(member, entries)));
  }

  /** Repeats the virtual members' names. */
  async proposeNames(real = this.#options.cluster.real): Promise<void> {
    const names = this.#options.cluster.virtual.map(each => encodeName(each, requestId(each.id)));
    await this.proposeToAll(real, names);
  }

  stop(): void {
    this.isSilent = true;
    for (const link of this.#links.values()) link.stop();
  }

  /** Polls each real member independently, and calls `advance` after each poll until it is done. */
  async #pollUntil(
    advance: (views: MemberViews) => boolean,
    poll: (member: Member, signal: AbortSignal) => Promise<unknown>,
    until: AbortSignal,
  ): Promise<void> {
    const { cluster, logger } = this.#options;
    const done = new AbortController();
    const signal = AbortSignal.any([until, done.signal]);
    const polled = new Condition();
    const dueMs = new Map<bigint, number>();
    const pollOnce = async (member: Member): Promise<void> => {
      dueMs.set(member.id, Number.POSITIVE_INFINITY);
      try {
        await poll(member, signal);
        dueMs.set(member.id, performance.now() + POLL_MS);
      } catch (error) {
        logger.debug({ reason: errorText(error) }, 'could not poll a member');
        dueMs.set(member.id, performance.now() + FAILED_POLL_MS);
      }
      polled.notify();
    };
    this.#views = new MemberViews(this.#ports, this.#plan, cluster.real);
    // Unlike the timeout of a wait, this timer keeps the process alive.
    const timer = setInterval(() => polled.notify(), POLL_MS);
    try {
      while (!advance(this.#views)) {
        for (const member of this.#views.members)
          if ((dueMs.get(member.id) ?? 0) <= performance.now()) void pollOnce(member);
        await polled.next(signal);
      }
    } finally {
      clearInterval(timer);
      done.abort();
    }
  }

  /** Reads a member's view, and plays exactly the neutral members that it needs. */
  async #read(member: Member, signal: AbortSignal): Promise<AdoptionView> {
    signal.throwIfAborted();
    const view = await this.#views.read(member);
    signal.throwIfAborted();
    const neutral = neutralMembers(this.#plan, view);
    for (const virtual of this.#options.cluster.virtual) {
      const key = linkKey(virtual.id, member.id);
      if (!neutral.includes(virtual.id)) this.#disconnect(key);
      else if (!this.#links.has(key)) this.#links.set(key, this.#connect(virtual, member));
    }
    return view;
  }

  /**
   * etcd syncs its commit index only together with an entry. Without one more, a member that
   * crashes forgets the last membership change.
   *
   * This takes two rounds. A proposal may be lost, and a member that has just restarted may append
   * the first entry before it has committed the change again.
   */
  async #syncCommitIndex(member: Member): Promise<void> {
    await this.#appendNoOp(member);
    await this.#appendNoOp(member);
  }

  async #appendNoOp(member: Member): Promise<void> {
    await this.#ports.propose(member, [entryOf(EntryType.Normal, encodeNoOp(requestId(0n)))]);
    // The leader sends the entry before it answers the first read, and the member syncs it before
    // it handles the answer to the second.
    await this.#ports.awaitApplied(member);
    await this.#ports.awaitApplied(member);
  }

  #proposeNextStep(goal: AdoptionGoal): void {
    const { merged, responding } = this.#views;
    const next = nextMembershipStep(goal, this.#plan, merged);
    const virtual = this.#options.cluster.virtual.find(({ id }) => id === next?.id);
    const idle = responding.filter(({ id }) => !this.#proposingTo.has(id));
    const last = this.#proposed;
    // Take turns, because a member that responds may still be cut off from the others.
    const via = idle[last.count % idle.length];
    if (next === undefined || virtual === undefined || via === undefined) return;
    const [step, atMs] = [`${next.action} ${next.id}`, performance.now()];
    if (step === last.step && atMs - last.atMs < REPROPOSE_MS) return;
    this.#proposed = { step, atMs, count: last.count + 1 };
    const id = requestId(virtual.id);
    const data =
      next.action === 'add' ? encodeAddition(virtual, id) : encodeRemoval(virtual.id, id);
    this.#proposingTo.add(via.id);
    void this.propose(via, [entryOf(EntryType.ConfChange, data)]).then(() =>
      this.#proposingTo.delete(via.id),
    );
  }

  #connect({ id, peerUrls }: Member, member: Member): NeutralLink {
    const { cluster, termLimit, logger } = this.#options;
    return new NeutralLink({
      identity: { clusterId: cluster.clusterId, memberId: id, peerUrls },
      member,
      ports: this.#ports,
      logger,
      respond: received => (this.isSilent ? undefined : neutralResponse(received, termLimit)),
      // A member that crashes may forget the removal before a poll has seen it, and need a new link.
      onRemoved: () => this.#disconnect(linkKey(id, member.id)),
    });
  }

  #disconnect(key: string): void {
    this.#links.get(key)?.stop();
    this.#links.delete(key);
  }
}

/**
 * Resolves once a promoted cluster would survive a power loss without its virtual members. A member
 * that crashes before that needs their votes again, and gets them. Returns the minority that has
 * not confirmed this yet.
 */
export async function makePromotionDurable(
  options: Omit<AdopterOptions, 'termLimit'>,
  signal: AbortSignal,
): Promise<readonly Member[]> {
  const adopter = new Adopter({ ...options, termLimit: Number.POSITIVE_INFINITY });
  return await adopter.release(signal).finally(() => adopter.stop());
}

function linkKey(virtualId: bigint, realId: bigint): string {
  return `${virtualId} ${realId}`;
}

function entryOf(type: Entry['type'], data: Uint8Array): Entry {
  return { type, term: 0, index: 0, data };
}
