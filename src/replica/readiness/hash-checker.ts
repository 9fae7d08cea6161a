import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import { backoffMs } from '../../base/util/backoff.ts';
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
 * Consecutive failed comparisons that make a problem. A single failure may just be a member
 * restarting.
 */
const MAX_FAILURES = 3;
const RETRY_BACKOFF = { firstMs: 5_000, maxMs: 60_000 };
/** After this many attempts in a row without a usable hash, a member's keys are read instead. */
const MAX_MISSES = 2;
/** Compactions are frequent, so after keys were read in place of hashes, the next read waits this many times as long. */
const REST_FACTOR = 10;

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

interface Dispute {
  readonly revision: number;
  /** The source's members whose hash differed from the standby's. */
  readonly dissenters: readonly Member[];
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
 *
 * etcd caches the hashes of the ten highest revisions that a member has compacted since it started.
 * After a rehearsal or an adoption, those may all be above the source's, and no new hash is kept. So
 * the keys of a member are read if its hashes cannot be compared.
 */
export class HashChecker {
  readonly #options: HashCheckerOptions;
  /** Compactions to compare, oldest first. */
  #compactions: Compaction[] = [];
  /**
   * The latest compaction in the source's log. It is reported once per member, but must be counted
   * only once.
   */
  #lastCompaction = { index: 0, revision: 0 };
  /** The hash that came with the last result of `highestRevision`. */
  #highest: Hash | undefined;
  #compared = 0;
  /** For each standby member, the attempts at a compaction's hash since it was last compared. */
  readonly #misses = new Map<bigint, number>();
  /** Whether the source had cached the last hash that it was asked for. */
  #isSourceCaching = true;
  /** The comparisons of keys that have failed in a row. */
  #failures: { readonly count: number; readonly reason: string } | undefined;
  /** When all keys are compared next, and the earliest time for any comparison of keys. */
  #scheduledMs = 0;
  #earliestMs = 0;
  #lastSuccess: Date | undefined;
  #dispute: Dispute | undefined;

  constructor(options: HashCheckerOptions) {
    this.#options = options;
  }

  /** The number of successful comparisons, and the time of the last one. */
  get successes(): { readonly count: number; readonly at: Date | undefined } {
    return { count: this.#compared, at: this.#lastSuccess };
  }

  /** Set from a disagreement of the source's members, until all hashes match or the dissenters have left. */
  get dispute(): Problem | undefined {
    if (this.#dispute === undefined) return undefined;
    const { revision, dissenters } = this.#dispute;
    const listed = new Set(this.#options.source.members().map(({ id }) => id));
    if (!dissenters.some(({ id }) => listed.has(id))) return undefined;
    const text = `members of the primary have different hashes at revision ${revision}`;
    return { code: 'STANDBY_SOURCE_DIVIDED', text, isBlocker: false };
  }

  /** Set while a comparison that is due keeps failing. */
  get stoppage(): Problem | undefined {
    if (this.#failures === undefined || this.#failures.count < MAX_FAILURES) return undefined;
    const text = `the comparison of the standby's data with the primary's has stopped (${this.#failures.reason})`;
    return { code: 'STANDBY_UNCOMPARED', text, isBlocker: false };
  }

  /** Also for a comparison that another part has made. */
  recordSuccess(members: readonly Member[]): void {
    for (const { id } of members) this.#misses.delete(id);
    this.#compared += 1;
    this.#lastSuccess = new Date();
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
    this.#lastCompaction = { index, revision };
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
    this.#scheduledMs = performance.now() + this.#intervalMs;
    await Promise.all([
      this.#poll(members => this.#compareDueCompaction(members)),
      this.#poll(members => this.#compareDueKeys(members)),
    ]);
  }

  get #intervalMs(): number {
    return 1_000 * this.#options.intervalSeconds || Number.POSITIVE_INFINITY;
  }

  async #poll(compare: (members: readonly Member[]) => Promise<void>): Promise<void> {
    const { standby, isFollowing, logger, signal } = this.#options;
    while (!signal.aborted) {
      try {
        // A member acknowledges a snapshot before it has opened it, so it must follow for a whole poll.
        const before = standby.members().filter(({ id }) => isFollowing(id));
        await pause(POLL_MS, signal);
        const members = before.filter(({ id }) => isFollowing(id));
        if (members.length > 0) await compare(members);
      } catch (error) {
        if (!signal.aborted)
          logger.info(
            { reason: errorText(error) },
            'could not compare the primary and the standby',
          );
      }
    }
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
    // Count the attempt as a miss. A successful comparison resets the count.
    for (const { id } of members) this.#misses.set(id, (this.#misses.get(id) ?? 0) + 1);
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
    if (!this.#isSourceCaching) return Number.POSITIVE_INFINITY;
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
    this.#isSourceCaching = isCached(expected);
    if (isCached(expected)) await this.#verifyHashes(hashes, expected);
    return true;
  }

  /** Reads the keys of all members at each interval, and in between those of members without hashes. */
  async #compareDueKeys(following: readonly Member[]): Promise<void> {
    const startedMs = performance.now();
    const isScheduled = startedMs >= this.#scheduledMs;
    const members = following.filter(
      ({ id, isLearner }) =>
        !isLearner && (isScheduled || (this.#misses.get(id) ?? 0) >= MAX_MISSES),
    );
    if (members.length === 0) this.#failures = undefined;
    if (members.length === 0 || startedMs < this.#earliestMs) return;
    try {
      const difference = await this.#options.compareKeys(members);
      if (difference === undefined) this.recordSuccess(members);
      else this.#reportDivergence(difference);
    } catch (error) {
      const count = (this.#failures?.count ?? 0) + 1;
      this.#failures = { count, reason: errorText(error) };
      this.#earliestMs = performance.now() + backoffMs(count, RETRY_BACKOFF);
      throw error;
    }
    const endedMs = performance.now();
    this.#failures = undefined;
    if (isScheduled) this.#scheduledMs = endedMs + this.#intervalMs;
    this.#earliestMs = Math.min(this.#scheduledMs, endedMs + REST_FACTOR * (endedMs - startedMs));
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
    this.recordSuccess(comparable.map(([member]) => member));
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
    const members = source.members();
    const results = await Promise.allSettled(
      members.map(member => this.#fetchHash(source, member, revision)),
    );
    const matches = results.map(result =>
      result.status === 'fulfilled' && result.value.compacted === compacted
        ? result.value.hash === hash
        : undefined,
    );
    if (!matches.includes(true)) return false;
    // One member's hash has differed before this call. If none differs now, it is among those that did not answer.
    const dissent = matches.includes(false) ? false : undefined;
    this.#dispute = { revision, dissenters: members.filter((_, i) => matches[i] === dissent) };
    return true;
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
