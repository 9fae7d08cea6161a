import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import { pause } from '../../base/util/pause.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import { type PeerHttp, peerUrl } from '../../transport/peer-http.ts';
import { findRevisionDifference, type Problem } from '../core/readiness.ts';
import { requestHash } from '../peer/hash-request.ts';

/**
 * Delays between a compaction and the attempts to compare its hash. Members compact in the
 * background, and have the hash only when they finish.
 */
const AFTER_COMPACTION_MS = [10_000, 40_000, 160_000];
/** Far below the speed of a busy member: see `#dueMs`. */
const COMPACTED_BYTES_PER_MS = 2_000;
const POLL_MS = 1_000;
/** How long to wait for the remaining members once a majority has responded, since one may hang. */
const STRAGGLER_MS = 3_000;
/**
 * Consecutive failed comparisons before an error is reported. A single failure may just be a member
 * restarting.
 */
const MAX_FAILURES = 3;

/** A cluster whose members are queried for hashes. */
export interface HashedCluster {
  readonly clusterId: bigint;
  readonly http: PeerHttp;
  readonly members: () => readonly Member[];
  /** It is asked last, because a member applies no writes while it computes a hash. */
  readonly leader?: () => bigint;
}

export interface HashCheckerOptions {
  readonly source: HashedCluster;
  readonly standby: HashedCluster;
  /** True if a standby member follows the source's log. Until it is seeded, it may have other data. */
  readonly isFollowing: (member: bigint) => boolean;
  /** Resolves once a standby member has applied what the source has committed. */
  readonly awaitApplied: (member: Member) => Promise<void>;
  /** undefined until a member has reported it. */
  readonly databaseBytes: () => number | undefined;
  /** Interval between comparisons of all keys; 0 to compare only after compactions. */
  readonly intervalSeconds: number;
  /** Returns the first difference, and throws if the keys cannot be compared. It must pause no member. */
  readonly compareKeys: (members: readonly Member[]) => Promise<string | undefined>;
  readonly logger: Logger;
  /** Reports a non-fatal error to the operator. */
  readonly report: (error: SyncerError) => void;
  /** Called when a standby member's data differs from the source's. */
  readonly onDiverged: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/** The hash of all keys up to `revision`, excluding the history before `compacted`. */
interface Hash {
  readonly hash: number;
  readonly revision: number;
  /** The member's current revision. */
  readonly current: number;
  readonly compacted: number;
}

/** What to do right before a member is asked for its hash. */
interface HashPreparation {
  readonly beforeSource: (member: Member) => Promise<void>;
  /** It must wait until the member has applied what the source has committed. */
  readonly beforeStandby: (member: Member) => Promise<void>;
}

/** A member has answered that it lacks the revision. */
class RevisionUnavailable extends Error {}

type MemberHash = readonly [Member, Hash];

interface LastCompaction {
  readonly revision: number;
  readonly atMs: number;
  /** The time since the one before it, if that is known. */
  readonly intervalMs: number | undefined;
}

/** A compaction whose hashes have not been compared yet. */
interface Compaction {
  readonly revision: number;
  /** When the compaction was sent to the members. */
  readonly atMs: number;
  /** The remaining attempts, as delays after `atMs`. */
  readonly waitsMs: readonly number[];
}

/**
 * Detects divergence by comparing the key hashes that source and standby members serve on their
 * peer ports. After a compaction, a member has the hash cached. At any other revision it has to
 * read all its keys.
 */
export class HashChecker {
  readonly #options: HashCheckerOptions;
  /** Compactions to compare, oldest first. */
  #compactions: Compaction[] = [];
  /**
   * The latest compaction in the source's log. It is reported once per member, but must be counted
   * only once.
   */
  #lastCompaction = { index: 0, revision: 0, atMs: Number.NEGATIVE_INFINITY };
  /** Only a few, so that one which was rejected for a future revision is forgotten. */
  #recentCompactions = [this.#lastCompaction];
  /** The hash that came with the last result of `highestRevision`. */
  #highest: Hash | undefined;
  #compared = 0;
  #failures = 0;
  #lastSuccess: Date | undefined;
  #dispute: Problem | undefined;

  constructor(options: HashCheckerOptions) {
    this.#options = options;
  }

  /** The number of successful comparisons, and the time of the last one. */
  get successes(): { readonly count: number; readonly at: Date | undefined } {
    return { count: this.#compared, at: this.#lastSuccess };
  }

  /** Set from a comparison in which the source's members disagreed, until one in which all hashes match. */
  get dispute(): Problem | undefined {
    return this.#dispute;
  }

  /** Also for a comparison that another part has made. */
  recordSuccess(): void {
    this.#compared += 1;
    this.#failures = 0;
    this.#lastSuccess = new Date();
  }

  /**
   * The last compaction that the source has probably accepted, and when it was first sent to a member.
   * Its log also has those that it rejected as already done, as when two clients compact it.
   */
  get lastCompaction(): LastCompaction {
    const accepted = this.#recentCompactions.filter(({ revision }, i, all) =>
      all.slice(0, i).every(earlier => earlier.revision < revision),
    );
    const { revision, atMs } = accepted.at(-1) ?? this.#lastCompaction;
    const intervalMs = atMs - (accepted.at(-2)?.atMs ?? Number.NEGATIVE_INFINITY);
    return { revision, atMs, intervalMs: Number.isFinite(intervalMs) ? intervalMs : undefined };
  }

  /**
   * Returns the highest revision among the standby's members. A member has to read all its keys to
   * respond, unless it has cached the hash of the last known compaction. Throws STANDBY_UNREACHABLE
   * unless a majority responds.
   */
  async highestRevision(members = this.#options.standby.members()): Promise<number> {
    const { standby } = this.#options;
    const fetchHash = async (member: Member): Promise<Hash> =>
      await this.#fetchHash(standby, member, this.#lastCompaction.revision).catch(() =>
        this.#fetchHash(standby, member, 0),
      );
    const hashes: Hash[] = [];
    const reasons: string[] = [];
    const hasMajority = (): boolean => hashes.length > members.length / 2;
    await new Promise<void>(resolve => {
      const results = members.map(async member => {
        await fetchHash(member).then(
          hash => hashes.push(hash),
          (error: unknown) => reasons.push(errorText(error)),
        );
        if (hasMajority()) setTimeout(resolve, STRAGGLER_MS).unref();
      });
      void Promise.all(results).then(() => resolve());
    });
    [this.#highest] = hashes.toSorted((a, b) => b.current - a.current);
    if (hasMajority() && this.#highest !== undefined) return this.#highest.current;
    const text = `could not read the revision from a majority of the standby's members: ${reasons.join('; ')}`;
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }

  /**
   * Tells whether the source has the standby's data at the revision that `highestRevision` has just
   * returned. One member of the source reads all its keys. Throws if a cluster does not answer.
   */
  async compareAt(revision: number): Promise<Answer> {
    const { source, standby } = this.#options;
    try {
      const [own, expected] = await Promise.all([
        this.#highest?.revision === revision
          ? this.#highest
          : this.#fetchFromAny(standby, revision),
        this.#fetchFromAny(source, revision),
      ]);
      if (own.compacted !== expected.compacted)
        return noEvidence('the primary and the standby were compacted at different revisions');
      if (own.hash === expected.hash || (await this.#isSourceInconsistent(own.hash, expected)))
        return YES;
      return no(
        `the primary does not have the standby's data at revision ${revision}, so it has lost writes`,
      );
    } catch (error) {
      if (error instanceof RevisionUnavailable) return noEvidence(error.message);
      throw error;
    }
  }

  /**
   * Schedules a comparison for a compaction in the source's log. If etcd rejected the compaction,
   * no member will have its hash.
   */
  compacted(index: number, revision: number): void {
    if (this.#lastCompaction.index >= index) return;
    this.#lastCompaction = { index, revision, atMs: performance.now() };
    this.#recentCompactions = [...this.#recentCompactions.slice(-2), this.#lastCompaction];
    // Keep at most two compactions, since a later hash covers all earlier ones. When a third
    // arrives, the oldest takes over the revision of the second but keeps its own due time. If the
    // due time moved too, a source that compacts every few seconds would never be compared.
    const [oldest, newer] = this.#compactions;
    const kept = oldest === undefined ? [] : [{ ...oldest, revision: (newer ?? oldest).revision }];
    const newest = { revision, atMs: performance.now(), waitsMs: AFTER_COMPACTION_MS };
    this.#compactions = [...kept, newest];
  }

  /**
   * Compares the members with the source's current hash, without stopping replication. Returns the
   * first difference, and throws if any of them cannot be compared.
   */
  async findDifference(
    members: readonly Member[],
    { beforeSource, beforeStandby }: HashPreparation,
  ): Promise<string | undefined> {
    const { source, standby } = this.#options;
    for (let attempt = 0; attempt < MAX_FAILURES; attempt += 1) {
      const expected = await this.#fetchFromAny(source, 0, beforeSource);
      const isComparable = ({ revision, compacted }: Hash): boolean =>
        revision === expected.revision && compacted === expected.compacted;
      const hashOf = async (member: Member): Promise<MemberHash> => {
        await beforeStandby(member);
        // This fails if the member lacks the revision or has compacted it. The next request tells.
        const hash = await this.#fetchHash(standby, member, expected.revision).catch(
          () => undefined,
        );
        return [
          member,
          hash && isComparable(hash) ? hash : await this.#fetchHash(standby, member, 0),
        ];
      };
      const hashes = await Promise.all(members.map(hashOf));
      const revisions = hashes.map(([{ name }, { current }]) => ({ name, revision: current }));
      const lower = findRevisionDifference(revisions, expected.revision, Number.POSITIVE_INFINITY);
      if (lower !== undefined) return lower;
      if (hashes.every(([, hash]) => isComparable(hash)))
        return await this.#compare(hashes, expected);
    }
    throw new Error(
      'the primary and the standby were compacted at different revisions in each attempt',
    );
  }

  /**
   * Compares members of the standby with each other, without asking the source. Returns their hashes
   * if those differ, and throws if they cannot be compared.
   *
   * @param catchUp must wait until the member has applied what the standby has committed
   */
  async findDisagreement(
    members: readonly Member[],
    catchUp: (member: Member) => Promise<void>,
  ): Promise<string | undefined> {
    using _ = startTask("comparing the hashes of the standby's members");
    const hashAll = async (revision: number): Promise<Hash[]> => {
      await Promise.all(members.map(catchUp));
      const { standby } = this.#options;
      return await Promise.all(members.map(member => this.#fetchHash(standby, member, revision)));
    };
    const agreeOn = (field: keyof Hash, hashes: readonly Hash[]): boolean =>
      new Set(hashes.map(each => each[field])).size === 1;
    for (let attempt = 0; attempt < MAX_FAILURES; attempt += 1) {
      let hashes = await hashAll(0);
      const revision = Math.max(...hashes.map(each => each.revision));
      // This fails if the revision has been compacted meanwhile.
      if (!agreeOn('revision', hashes)) hashes = await hashAll(revision).catch(() => []);
      if (!agreeOn('compacted', hashes)) continue;
      if (agreeOn('hash', hashes)) return undefined;
      const list = members.map(({ name }, i) => `${name} has ${hashes[i]?.hash}`).join(', ');
      return `the members' hashes differ at revision ${revision}: ${list}`;
    }
    throw new Error("the members' hashes covered different revisions in each attempt");
  }

  /** Compares after each compaction, and at the interval, until the signal is aborted. */
  async run(): Promise<void> {
    const intervalMs = this.#options.intervalSeconds * 1_000;
    let dueMs = performance.now() + intervalMs;
    const compareIfDue = async (members: readonly Member[]): Promise<void> => {
      if (performance.now() < dueMs) return;
      await this.#compareKeys(members).finally(() => (dueMs = performance.now() + intervalMs));
    };
    await Promise.all([
      this.#poll(members => this.#compareDueCompaction(members)),
      intervalMs > 0 && this.#poll(compareIfDue),
    ]);
  }

  async #poll(compare: (members: readonly Member[]) => Promise<void>): Promise<void> {
    const { standby, isFollowing, signal } = this.#options;
    while (!signal.aborted) {
      try {
        // A member acknowledges a snapshot before it has opened it, so it must follow for a whole poll.
        const before = standby.members().filter(({ id }) => isFollowing(id));
        await pause(POLL_MS, signal);
        const members = before.filter(({ id }) => isFollowing(id));
        if (members.length > 0) await compare(members);
      } catch (error) {
        if (!signal.aborted) this.#recordFailure(errorText(error));
      }
    }
  }

  #recordFailure(reason: string): void {
    const { logger, report } = this.#options;
    this.#failures += 1;
    if (this.#failures % MAX_FAILURES === 0) {
      const text = `${this.#failures} consecutive comparisons failed: ${reason}`;
      report(new SyncerError('STANDBY_UNCOMPARED', text));
    } else logger.info({ reason }, 'could not compare the primary and the standby');
  }

  /**
   * Compares the oldest compaction if it is due. Only the latest compaction is retried when no
   * member has its hash.
   */
  async #compareDueCompaction(members: readonly Member[]): Promise<void> {
    const [compaction] = this.#compactions;
    if (compaction === undefined || performance.now() < this.#dueMs(compaction)) return;
    this.#compactions.shift();
    const waitsMs = compaction.waitsMs.slice(1);
    const isDone = await this.#compareCompacted(members, compaction.revision);
    if (isDone || waitsMs.length === 0 || this.#compactions.length > 0) return;
    this.#compactions.push({ ...compaction, waitsMs });
  }

  /**
   * A member that is asked for the hash of its latest compaction before it has finished reads all its
   * keys, and applies no writes meanwhile. For an earlier compaction, it only looks in its cache.
   */
  #dueMs({ revision, atMs, waitsMs: [waitMs = 0] }: Compaction): number {
    if (revision < this.#lastCompaction.revision) return atMs + waitMs;
    const bytes = this.#options.databaseBytes() ?? Number.POSITIVE_INFINITY;
    return atMs + waitMs + bytes / COMPACTED_BYTES_PER_MS;
  }

  /** Returns false if no standby member has cached the hash. */
  async #compareCompacted(members: readonly Member[], revision: number): Promise<boolean> {
    const { source, standby, awaitApplied } = this.#options;
    const isCached = ({ compacted }: Hash): boolean => compacted < revision;
    const hashes: MemberHash[] = [];
    for (const member of members) {
      // A member that has yet to apply the latest compaction would read all its keys too.
      const hash = await awaitApplied(member)
        .then(() => this.#fetchHash(standby, member, revision))
        .catch(() => undefined);
      // A member without the cached hash has restarted since, or is still compacting.
      if (hash !== undefined && isCached(hash)) hashes.push([member, hash]);
    }
    if (hashes.length === 0) return false;
    // Query the source only for a hash that standby members had cached. The source compacted
    // earlier, so it should have it cached too.
    const expected = await this.#fetchFromAny(source, revision);
    if (isCached(expected)) await this.#verifyHashes(hashes, expected);
    return true;
  }

  async #compareKeys(members: readonly Member[]): Promise<void> {
    const difference = await this.#options.compareKeys(members);
    if (difference === undefined) this.recordSuccess();
    else this.#reportDivergence(difference);
  }

  async #verifyHashes(hashes: readonly MemberHash[], expected: Hash): Promise<void> {
    const difference = await this.#compare(hashes, expected);
    if (difference !== undefined) this.#reportDivergence(difference);
  }

  #reportDivergence(difference: string): void {
    this.#options.onDiverged(new SyncerError('STANDBY_DIVERGED', `standby ${difference}`));
  }

  /** Returns the first difference, or counts a success. */
  async #compare(hashes: readonly MemberHash[], expected: Hash): Promise<string | undefined> {
    // Hashes with different compact revisions cover different keys.
    const comparable = hashes.filter(([, { compacted }]) => compacted === expected.compacted);
    for (const [{ id, name }, { hash }] of comparable) {
      if (hash === expected.hash || (await this.#isSourceInconsistent(hash, expected))) continue;
      const memberName = name === '' ? id.toString(16) : name;
      return `member ${memberName} has hash ${hash} at revision ${expected.revision}, but the primary has ${expected.hash}`;
    }
    if (comparable.length === 0) return undefined;
    if (comparable.every(([, { hash }]) => hash === expected.hash)) this.#dispute = undefined;
    this.recordSuccess();
    const fields = { revision: expected.revision, members: comparable.length };
    this.#options.logger.debug(fields, 'standby and primary hashes match');
    return undefined;
  }

  /**
   * Returns true, and records the dispute, if the source's members disagree with each other and one of them
   * has the standby's hash.
   */
  async #isSourceInconsistent(hash: number, { revision, compacted }: Hash): Promise<boolean> {
    const { source } = this.#options;
    const results = await Promise.allSettled(
      source.members().map(member => this.#fetchHash(source, member, revision)),
    );
    const hasMatch = results.some(
      result =>
        result.status === 'fulfilled' &&
        result.value.hash === hash &&
        result.value.compacted === compacted,
    );
    const text = `members of the primary have different hashes at revision ${revision}`;
    if (hasMatch) this.#dispute = { code: 'STANDBY_SOURCE_DIVIDED', text, isBlocker: false };
    return hasMatch;
  }

  async #fetchFromAny(
    cluster: HashedCluster,
    revision: number,
    prepare?: HashPreparation['beforeSource'],
  ): Promise<Hash> {
    const voters = cluster.members().filter(({ isLearner }) => !isLearner);
    let failure: unknown = new Error('the cluster has no voting member to query');
    const rank = ({ id }: Member): number => Number(id === cluster.leader?.());
    for (const member of voters.toSorted((a, b) => rank(a) - rank(b))) {
      try {
        // A member that hangs would otherwise take up the whole timeout for a hash.
        await cluster.http.get(peerUrl(await cluster.http.urlOf(member), '/version'));
        await prepare?.(member);
        return await this.#fetchHash(cluster, member, revision);
      } catch (error) {
        if (!(failure instanceof RevisionUnavailable)) failure = error;
      }
    }
    throw failure;
  }

  /** @param revision 0 for the member's current revision */
  async #fetchHash(
    { clusterId, http }: HashedCluster,
    member: Member,
    revision: number,
  ): Promise<Hash> {
    const [url, { signal }] = [await http.urlOf(member), this.#options];
    const { status, body } = await requestHash(http, { url, clusterId, revision, signal });
    const text = body.toString('utf8');
    const failure = `${url} returned status ${status}: ${text.trim()}`;
    if (status === 400) throw new RevisionUnavailable(failure);
    if (status !== 200) throw new Error(failure);
    const { hash, compact_revision = 0, header } = JSON.parse(text);
    const hashedRevision = revision === 0 ? header?.revision : revision;
    if (typeof hash !== 'number' || typeof hashedRevision !== 'number')
      throw new Error(`${url} returned no hash`);
    const current = Number(header?.revision ?? hashedRevision);
    return { hash, revision: hashedRevision, current, compacted: Number(compact_revision) };
  }
}
