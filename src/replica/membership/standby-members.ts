import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { RunContext } from '../../config/context.ts';
import { areEncodable, encodeMemberAttrSet } from '../../etcd/wire/member-attributes.ts';
import { requestId } from '../../sources/raft/request-id.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import { formatId, type PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished, withAttributes } from '../cluster/attributes.ts';
import { standbyOnlyMarkIn } from '../cluster/promotion-mark.ts';
import {
  classifyMembers,
  hasSameMembers,
  initialCluster,
  isOwnLearner,
  requireMajority,
  type StandbyCluster,
  snapshotMembers,
} from '../cluster/standby-cluster.ts';
import type { Problem } from '../core/readiness.ts';
import { isListed, knownClustersFile } from '../records/known-clusters.ts';

/** Intervals between polls: normally, and while anything is changing or wrong. */
const POLL_MS = 10_000;
export const FAST_POLL_MS = 500;
/** A member that has just started serves old lists until it has replayed its log. */
export const CONFIRM_MS = 3_000;

export interface StandbyMembersOptions {
  readonly http: PeerHttp;
  readonly cluster: StandbyCluster;
  readonly source: bigint;
  /** Members that do not follow the leader's log may have a stale list. */
  readonly isFollowing: (member: bigint) => boolean;
  readonly isConnected: (member: bigint) => boolean;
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
  /** Left by a forced switchover, whose claim would have removed it. It is not in `members`. */
  readonly learner: Member | undefined;
}

/**
 * Compares a session's membership with the lists that the standby's members serve. It detects a
 * membership change and a standby that was created again, keeps the members' names and client
 * URLs intact, and removes the learner from a former source.
 */
export class StandbyMembers {
  readonly #context: RunContext;
  readonly #options: StandbyMembersOptions;
  /** Since when each irregularity has been seen in every poll. */
  #sinceMs = new Map<string, number>();
  #real: readonly Member[];
  #problems: readonly Problem[] = [];
  #dueMs = 0;
  #isPolling = false;

  constructor(context: RunContext, options: StandbyMembersOptions) {
    this.#context = context;
    this.#options = options;
    this.#real = options.cluster.real;
  }

  get problems(): readonly Problem[] {
    return this.#problems;
  }

  /** The --initial-cluster for a member that has lost its disk. */
  get initialCluster(): string {
    return initialCluster(this.#named);
  }

  /** Returns the list to store in a snapshot, with current attributes. Never rejects. */
  async forSnapshot(): Promise<readonly Member[]> {
    await this.refresh();
    return this.#named;
  }

  /** Reads the connected members' lists now. Never rejects. */
  async refresh(): Promise<void> {
    await this.#read(this.#real.filter(({ id }) => this.#options.isConnected(id)));
  }

  /**
   * Call this every FAST_POLL_MS. Returns the new membership, if there is one. Never rejects.
   *
   * @param isChanging true if a membership change has just been proposed
   */
  async poll(isChanging: boolean): Promise<StandbyCluster | undefined> {
    const { isFollowing } = this.#options;
    const following = this.#real.filter(({ id }) => isFollowing(id));
    const isSteady = !isChanging && following.length === this.#real.length;
    if (this.#isPolling || (isSteady && performance.now() < this.#dueMs)) return undefined;
    this.#isPolling = true;
    try {
      // A change often removes a dead member, whose timeout must not delay it.
      const views = await this.#read(isChanging ? following : this.#real);
      const next = await this.#review(views, following);
      this.#dueMs = isSteady && this.#sinceMs.size === 0 ? performance.now() + POLL_MS : 0;
      return next;
    } catch (error) {
      this.#context.logger.debug({ reason: errorText(error) }, 'could not use the member list');
      return undefined;
    } finally {
      this.#isPolling = false;
    }
  }

  get #named(): readonly Member[] {
    const { cluster, source } = this.#options;
    return snapshotMembers({ ...cluster, real: this.#real }, source);
  }

  /** Returns the views of the members that respond, and learns their attributes. */
  async #read(members: readonly Member[]): Promise<readonly MemberView[]> {
    const { http, cluster } = this.#options;
    const read = async (at: Member): Promise<MemberView> => {
      const { clusterId, members: listed } = await fetchMembers(http, await http.urlOf(at));
      const others = listed.filter(member => !isOwnLearner(member));
      return { at, clusterId, members: others, learner: listed.find(isOwnLearner) };
    };
    const results = await Promise.allSettled(members.map(read));
    const views = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
    const same = views.filter(({ clusterId }) => clusterId === cluster.clusterId);
    if (same.some(view => standbyOnlyMarkIn(view.members))) this.#options.onPromoting();
    const own = same.flatMap(view => view.members.filter(({ id }) => id === view.at.id));
    this.#real = withAttributes(this.#real, [...own, ...same.flatMap(view => view.members)]);
    return views;
  }

  async #review(
    views: readonly MemberView[],
    following: readonly Member[],
  ): Promise<StandbyCluster | undefined> {
    const { cluster } = this.#options;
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
    const erased = this.#real.filter(member => isErased(member) && hasLasted('erased', member));
    const learner = current.find(view => view.learner !== undefined)?.learner;
    if (learner !== undefined && 2 * current.length > cluster.real.length)
      this.#options.removeLearner(learner.id);
    const lost = await this.#restore(erased);
    this.#setProblems([
      ...rejecting.filter(view => this.#isIndependent(view)).map(({ at }) => independent(at)),
      ...lost.filter(follows).map(unpublished),
    ]);
    if (2 * rejecting.length > cluster.real.length) return this.#agreedBy(rejecting);
    const known = [...cluster.real, ...cluster.virtual];
    const changed = current.filter(({ members }) => !hasSameMembers(members, known));
    return changed.length === following.length ? this.#agreedBy(changed) : undefined;
  }

  #rejectsLeader({ clusterId, members }: ClusterView): boolean {
    const { cluster } = this.#options;
    return (
      clusterId !== cluster.clusterId || !members.some(({ id }) => id === cluster.virtual[0].id)
    );
  }

  /** By URL, because a member that starts from its flags derives new IDs. */
  #realIn({ members }: ClusterView): readonly Member[] {
    const { virtual } = this.#options.cluster;
    return members.filter(({ peerUrls }) => !peerUrls.some(url => isListed(virtual, url)));
  }

  #isIndependent(view: ClusterView): boolean {
    return 2 * this.#realIn(view).length > view.members.length;
  }

  /** Returns the membership in the views, if they agree. Throws unless it is a valid standby's. */
  #agreedBy([view, ...others]: readonly ClusterView[]): StandbyCluster | undefined {
    if (view === undefined || others.some(({ members }) => !hasSameMembers(members, view.members)))
      return undefined;
    // An address may have passed to the standby of another etcd-syncer.
    if (this.#rejectsLeader(view) && this.#isIndependent(view)) return undefined;
    const peers = this.#realIn(view).flatMap(({ peerUrls }) => peerUrls);
    const next = classifyMembers(view, peers, this.#options.source);
    if (this.#rejectsLeader(view)) requireMajority(next);
    return { ...next, real: withAttributes(next.real, this.#real) };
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

export function independent({ id, name }: Member): Problem {
  const text = `standby member ${name || formatId(id)} runs without the virtual members, as an independent cluster that can accept writes`;
  return { code: 'STANDBY_INDEPENDENT', text, isBlocker: true };
}

function unpublished({ id, name }: Member): Problem {
  const text = `the standby lists no client URL for member ${name || formatId(id)}, so clients cannot discover it`;
  return { code: 'STANDBY_CLIENT_URLS', text, isBlocker: true };
}
