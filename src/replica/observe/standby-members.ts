import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { RunContext } from '../../config/context.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { areEncodable, encodeMemberAttrSet } from '../../etcd/wire/member-attributes.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import { formatId, type PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished, withAttributes } from '../member-lists/attributes.ts';
import { isOwn, ledBy } from '../member-lists/own-members.ts';
import { hasPromotionMark, standbyOnlyMarkIn } from '../member-lists/promotion-mark.ts';
import { withoutOutdated } from '../member-lists/removals.ts';
import {
  byAgreement,
  classifyMembers,
  hasSameMembers,
  initialCluster,
  isOwnLearner,
  isSameMembership,
  keepsConnections,
  membersOf,
  requireMajority,
  type StandbyCluster,
  serversOf,
  snapshotMembers,
  unstartedIn,
  unstartedSecond,
} from '../member-lists/standby-cluster.ts';
import type { Problem } from '../core/readiness.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { isListed, knownClustersFile } from '../records/known-clusters.ts';

/** Intervals between polls: normally, and while anything is changing or wrong. */
const POLL_MS = 10_000;
export const FAST_POLL_MS = 500;
/** A member that has just started serves old lists until it has replayed its log. */
export const CONFIRM_MS = 3_000;

export interface StandbyMembersOptions {
  readonly http: PeerHttp;
  /** The membership at the start of the session. */
  readonly cluster: StandbyCluster;
  readonly source: bigint;
  /** Members that do not follow the leader's log may have a stale list. */
  readonly isFollowing: (member: bigint) => boolean;
  readonly isConnected: (member: bigint) => boolean;
  /** A member's commit index when the leader first reached it; 0 before that. */
  readonly probedCommit: (member: bigint) => number;
  /** See `Leader.lastChangeIndex`. */
  readonly lastChangeIndex: () => number;
  /** True if a following member should be able to serve a linearizable read. */
  readonly servesReads: () => boolean;
  readonly hasEndedReplication: () => boolean;
  /** Called when `cluster` has other members or voters. */
  readonly onChanged: () => void;
  /** Called with a membership that needs a new session. */
  readonly onReplaced: (next: StandbyCluster) => void;
  /** Appends an entry to the standby's log. */
  readonly inject: (data: Uint8Array) => void;
  /** Appends the removal of a learner. The members ignore it if they do not list that learner. */
  readonly removeLearner: (id: bigint) => void;
  /** Called when a member lists the mark of `promote --standby-only`. */
  readonly onPromoting: () => void;
}

/** The list that one real member serves. */
interface MemberView extends ClusterView {
  readonly at: Member;
  /** etcd-syncer's own, which a forced switchover has left. It is not in `members`. */
  readonly learner: Member | undefined;
}

/**
 * Keeps a session's membership equal to the lists that the standby's members serve. It detects a
 * membership change and a standby that was created again, keeps the members' names and client
 * URLs intact, and removes the learner from a former source.
 */
export class StandbyMembers {
  readonly #context: RunContext;
  readonly #options: StandbyMembersOptions;
  /** Since when each irregularity has been seen in every poll. */
  #sinceMs = new Map<string, number>();
  readonly #confirmations = new SerialQueue();
  #cluster: StandbyCluster;
  #serverIds: readonly bigint[];
  /** `#cluster` includes the membership changes up to this index. */
  #confirmedIndex = 0;
  #problems: readonly Problem[] = [];
  #dueMs = 0;
  #isPolling = false;

  constructor(context: RunContext, options: StandbyMembersOptions) {
    this.#context = context;
    this.#options = options;
    this.#cluster = options.cluster;
    this.#serverIds = serversOf(options.cluster).map(({ id }) => id);
  }

  get cluster(): StandbyCluster {
    return this.#cluster;
  }

  /** Includes the servers that have left during the session, whose requests may still be in a log. */
  get serverIds(): readonly bigint[] {
    return this.#serverIds;
  }

  get confirmedIndex(): number {
    return this.#confirmedIndex;
  }

  /** True if the log has a membership change that `cluster` may lack. */
  get isOutdated(): boolean {
    return this.#options.lastChangeIndex() > this.#confirmedIndex;
  }

  get problems(): readonly Problem[] {
    return this.#problems;
  }

  /** The --initial-cluster for a member that has lost its disk. */
  get initialCluster(): string {
    return initialCluster(this.#named);
  }

  /** Returns the list to store in a snapshot, whose position must have been chosen already. */
  async forSnapshot(): Promise<readonly Member[]> {
    if (this.isOutdated && this.#options.servesReads()) await this.confirm();
    // After a takeover, the log may lack a change too. The snapshot would undo it, unless `poll` has
    // had the time to follow it.
    const deadlineMs = performance.now() + 2 * CONFIRM_MS;
    while (
      (await this.#mayHaveMissedChange(await this.#read(this.#connected))) &&
      performance.now() < deadlineMs
    )
      await sleep(FAST_POLL_MS);
    return this.#named;
  }

  /** Reads the connected members' lists now, or that of one. Never rejects. */
  async refresh(only?: bigint): Promise<void> {
    await this.#read(this.#connected.filter(({ id }) => only === undefined || id === only));
  }

  /**
   * Updates `cluster` from a member that has applied every membership change in the log. Throws
   * STANDBY_UNREACHABLE if there is none.
   */
  confirm(): Promise<void> {
    const ports = this.#ports;
    return this.#confirmations.run(async () => {
      const index = this.#options.lastChangeIndex();
      const reads = this.#following.map(at => ports.awaitApplied(at).then(() => this.#viewAt(at)));
      const view = await Promise.any(reads).catch(({ errors }: AggregateError) => {
        const reason = errors.map(errorText).join('; ') || 'no member is in sync';
        const text = `could not read the standby's current members, which needs a leader at the primary too: ${reason}`;
        throw new SyncerError('STANDBY_UNREACHABLE', text);
      });
      this.#follow(view);
      this.#confirmedIndex = index;
    });
  }

  /**
   * Like `confirm`, for a promotion, which may have no source to serve linearizable reads. A list with
   * its mark has every earlier change. Returns false if no member lists the mark yet.
   */
  async confirmByMark(): Promise<boolean> {
    const reads = this.#following.map(async at => {
      const view = await this.#viewAt(at);
      if (!hasPromotionMark(view.members)) throw new Error('the mark is not applied yet');
      return view;
    });
    const view = await Promise.any(reads).catch(() => undefined);
    if (view === undefined) return false;
    const next = this.#classify(view);
    // An earlier process may have removed virtual members, which is not durable yet.
    const { virtual } = this.#cluster;
    const added = next.virtual.filter(({ id }) => !virtual.some(known => known.id === id));
    this.#update({ ...next, virtual: [...virtual, ...added] });
    return true;
  }

  /** Call this every FAST_POLL_MS. Never rejects. */
  async poll(): Promise<void> {
    const { isFollowing, servesReads } = this.#options;
    const { real, nonVoters = [] } = this.#cluster;
    const isSteady =
      !this.isOutdated && nonVoters.length === 0 && real.every(({ id }) => isFollowing(id));
    if (this.#isPolling || (isSteady && performance.now() < this.#dueMs)) return;
    this.#isPolling = true;
    try {
      if (this.isOutdated && servesReads()) await this.confirm();
      const following = this.#following;
      await this.#review(await this.#read(this.#cluster.real), following);
      this.#dueMs = isSteady && this.#sinceMs.size === 0 ? performance.now() + POLL_MS : 0;
    } catch (error) {
      this.#context.logger.debug({ reason: errorText(error) }, 'could not use the member list');
    } finally {
      this.#isPolling = false;
    }
  }

  get #ports(): PeerPorts {
    return new PeerPorts(this.#options.http, this.#cluster.clusterId, this.#context.logger);
  }

  get #connected(): readonly Member[] {
    return this.#cluster.real.filter(({ id }) => this.#options.isConnected(id));
  }

  get #following(): readonly Member[] {
    return this.#cluster.real.filter(({ id }) => this.#options.isFollowing(id));
  }

  get #named(): readonly Member[] {
    return snapshotMembers(this.#cluster, this.#options.source);
  }

  /** Returns the views of the members that respond, and learns their attributes. */
  async #read(members: readonly Member[]): Promise<readonly MemberView[]> {
    const results = await Promise.allSettled(members.map(at => this.#viewAt(at)));
    const views = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
    const same = views.filter(({ clusterId }) => clusterId === this.#cluster.clusterId);
    if (same.some(view => standbyOnlyMarkIn(view.members))) this.#options.onPromoting();
    const own = same.flatMap(view => view.members.filter(({ id }) => id === view.at.id));
    this.#cluster = withServerAttributes(this.#cluster, [
      ...own,
      ...same.flatMap(view => view.members),
    ]);
    return views;
  }

  async #viewAt(at: Member): Promise<MemberView> {
    const { http } = this.#options;
    const { clusterId, members } = await fetchMembers(http, await http.urlOf(at));
    const learner = await this.#findOwnLearner(members);
    return { at, clusterId, members: members.filter(member => member !== learner), learner };
  }

  /** Returns the peer URLs of every instance's learner. */
  async learnerUrls(): Promise<readonly string[]> {
    const { config } = this.#context;
    const ofOthers = Object.values((await config.dataDir.learnerUrls.read()) ?? {}).flat();
    return [...advertiseUrls(config), ...ofOthers];
  }

  async #findOwnLearner(members: readonly Member[]): Promise<Member | undefined> {
    const learners = members.filter(member => member.isLearner && !hasPublished(member));
    if (learners.length === 0) return undefined;
    const urls = await this.learnerUrls();
    return learners.find(learner => isOwnLearner(learner) || isOwn(learner, urls));
  }

  async #review(views: readonly MemberView[], following: readonly Member[]): Promise<void> {
    const cluster = this.#cluster;
    const [earlier, nowMs] = [this.#sinceMs, performance.now()];
    this.#sinceMs = new Map();
    const hasLasted = (what: string, { id }: Member): boolean => {
      const sinceMs = earlier.get(`${what} ${id}`) ?? nowMs;
      this.#sinceMs.set(`${what} ${id}`, sinceMs);
      return nowMs - sinceMs >= CONFIRM_MS;
    };
    const follows = ({ id }: Member): boolean => following.some(member => member.id === id);
    const current = views.filter(view => follows(view.at) && !this.#rejectsLeader(view));
    const rejecting = views.filter(
      view => this.#rejectsLeader(view) && hasLasted('rejects', view.at),
    );
    const isErased = ({ id }: Member): boolean =>
      current.some(({ members }) => members.some(each => each.id === id && !hasPublished(each)));
    const erased = serversOf(cluster).filter(
      member => isErased(member) && hasLasted('erased', member),
    );
    const learner = current.find(view => view.learner !== undefined)?.learner;
    if (learner !== undefined && 2 * current.length > cluster.real.length)
      this.#options.removeLearner(learner.id);
    const lost = await this.#restore(erased);
    this.#setProblems([
      ...rejecting.filter(view => this.#isIndependent(view)).map(({ at }) => independent(at)),
      ...lost.filter(follows).map(unpublished),
    ]);
    if (2 * rejecting.length > cluster.real.length) return this.#followRecreated(rejecting);
    const changed =
      following.length > 0
        ? this.#changedAtAll(current, following)
        : await this.#missedChange(views);
    if (changed === undefined) return;
    if (this.#options.servesReads()) await this.confirm();
    else if (hasLasted('changed', changed.at)) this.#follow(changed);
  }

  /** Returns another list than the session's, if all following members serve it. */
  #changedAtAll(
    views: readonly MemberView[],
    following: readonly Member[],
  ): MemberView | undefined {
    const changed = this.#commonChange(views);
    return changed.length === following.length ? changed[0] : undefined;
  }

  /**
   * Returns a newer list than the session's, while no member follows. Commit indexes or a removal tell
   * which is newest. Otherwise half of the members suffice, because a session that began with a lagging
   * member's list may be unable to win its election.
   */
  async #missedChange(views: readonly MemberView[]): Promise<MemberView | undefined> {
    const size = this.#cluster.real.length;
    const commitAt = ({ at }: MemberView): number => this.#options.probedCommit(at.id);
    const seeded = views.filter(
      view => !this.#rejectsLeader(view) && view.members.some(hasPublished),
    );
    const commits = seeded.map(commitAt).filter(index => index > 0);
    const isProbed = 2 * commits.length > size;
    const newest = isProbed
      ? seeded.filter(view => commitAt(view) === Math.max(...commits))
      : await withoutOutdated(seeded, ({ at }, id) => this.#ports.hasRemoved(at, id));
    const changed = this.#commonChange(newest);
    const isUnanimous =
      (isProbed || newest.length < seeded.length) && changed.length === newest.length;
    return isUnanimous || 2 * changed.length >= size ? changed[0] : undefined;
  }

  async #mayHaveMissedChange(views: readonly MemberView[]): Promise<boolean> {
    if (this.#following.length > 0 || this.#options.hasEndedReplication()) return false;
    return (await this.#missedChange(views)) !== undefined;
  }

  /** Returns the views that have the most common list other than the session's. */
  #commonChange(views: readonly MemberView[]): readonly MemberView[] {
    const differs = ({ members }: MemberView): boolean =>
      !hasSameMembers(members, membersOf(this.#cluster)) ||
      unstartedSecond(members)?.id !== unstartedIn(this.#cluster)?.id;
    const changed = byAgreement(views.filter(differs));
    return changed.filter(({ members }) => hasSameMembers(members, changed[0]?.members ?? []));
  }

  #rejectsLeader({ clusterId, members }: ClusterView): boolean {
    const cluster = this.#cluster;
    return (
      clusterId !== cluster.clusterId || !members.some(({ id }) => id === cluster.virtual[0].id)
    );
  }

  /** By URL, because a member that starts from its flags derives new IDs. */
  #realIn({ members }: ClusterView): readonly Member[] {
    const { virtual } = this.#cluster;
    return members.filter(({ peerUrls }) => !peerUrls.some(url => isListed(virtual, url)));
  }

  #isIndependent(view: ClusterView): boolean {
    return 2 * this.#realIn(view).length > view.members.length;
  }

  /** Follows members that were started again from their flags, if they agree on a standby's list. */
  #followRecreated([view, ...others]: readonly ClusterView[]): void {
    // An address may have passed to the standby of another etcd-syncer.
    if (view === undefined || this.#isIndependent(view)) return;
    if (others.every(({ members }) => hasSameMembers(members, view.members))) this.#follow(view);
  }

  /** Throws unless the list is a valid standby's, or if this session has begun to promote it. */
  #follow(view: ClusterView): void {
    if (this.#options.hasEndedReplication())
      throw new SyncerError('STANDBY_CHANGE_REFUSED', 'a promotion has ended replication');
    const next = this.#classify(view);
    requireMajority(next);
    if (keepsConnections(this.#cluster, next)) this.#update(ledBy(next, this.#cluster.virtual[0]));
    else this.#options.onReplaced(next);
  }

  #classify(view: ClusterView): StandbyCluster {
    const peers = this.#realIn(view).flatMap(({ peerUrls }) => peerUrls);
    const next = classifyMembers(view, peers, this.#options.source);
    return withServerAttributes(next, serversOf(this.#cluster));
  }

  #update(next: StandbyCluster): void {
    const hasChanged = !isSameMembership(this.#cluster, next);
    this.#cluster = next;
    this.#serverIds = [...new Set([...this.#serverIds, ...serversOf(next).map(({ id }) => id)])];
    if (hasChanged) this.#options.onChanged();
  }

  /** Publishes attributes that some list lacks. Returns the members for which that is impossible. */
  async #restore(erased: readonly Member[]): Promise<readonly Member[]> {
    if (erased.length === 0) return [];
    const { config, logger } = this.#context;
    const { cluster, inject } = this.#options;
    const stored = Object.values((await knownClustersFile(config.dataDir).read()) ?? {});
    const remembered = stored.find(known => known?.clusterId === cluster.clusterId)?.members ?? [];
    const members = withAttributes(erased, [...erased, ...remembered]);
    const canPublish = (member: Member): boolean => hasPublished(member) && areEncodable(member);
    for (const { id: memberId, name, clientUrls } of members.filter(canPublish)) {
      logger.info({ name, client_urls: clientUrls }, "restoring a standby member's client URLs");
      const id = requestId(cluster.virtual[0].id);
      inject(encodeMemberAttrSet({ requestId: id, memberId, name, clientUrls }));
      this.#sinceMs.set(`erased ${memberId}`, performance.now());
    }
    return members.filter(member => !canPublish(member));
  }

  #setProblems(problems: readonly Problem[]): void {
    for (const { code, text } of problems)
      if (!this.#problems.some(known => known.text === text))
        this.#context.errors.report(new SyncerError(code, text));
    this.#problems = problems;
  }
}

function withServerAttributes(cluster: StandbyCluster, sources: readonly Member[]): StandbyCluster {
  const { real, nonVoters } = cluster;
  return {
    ...cluster,
    real: withAttributes(real, sources),
    ...(nonVoters && { nonVoters: withAttributes(nonVoters, sources) }),
  };
}

export function independent({ id, name }: Member): Problem {
  const text = `standby member ${name || formatId(id)} runs without the virtual members, as an independent cluster that can accept writes`;
  return { code: 'STANDBY_INDEPENDENT', text, isBlocker: true };
}

function unpublished({ id, name }: Member): Problem {
  const text = `the standby lists no client URL for member ${name || formatId(id)}, so clients cannot discover it`;
  return { code: 'STANDBY_CLIENT_URLS', text, isBlocker: true };
}
