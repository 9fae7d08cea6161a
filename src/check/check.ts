import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { NEW_AUTH_STATE } from '../base/model/auth.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { utf8ToByteString } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import { successor } from '../base/model/ranges.ts';
import { startBackgroundTask, startTask } from '../base/tasks.ts';
import { checkpointKey, type FoundCheckpoint, readCheckpoint } from '../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import type { KeyRead } from '../clusters/majority/key-reads.ts';
import { Majority } from '../clusters/majority/majority.ts';
import { sameClusterError } from '../clusters/messages.ts';
import { type FilterConfig, keyFilterOf } from '../config/key-filter.ts';
import type { DestinationConfig } from '../config/options/destination.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { type ResponseHeader, readHeader } from '../etcd/client/header.ts';
import { toNumber } from '../etcd/client/int64.ts';
import { type PaceLimits, paceOf } from '../etcd/paging/pace.ts';
import { AuthScope } from '../ownership/auth-scope.ts';
import {
  type NonemptyRules,
  type Ownership,
  ownershipUnder,
  removableAuth,
} from '../ownership/ownership.ts';
import { renamedAuth } from '../ownership/renamed-auth.ts';
import { authDifferences, readAuthWithRetry } from './auth.ts';
import { KeyCheck, type KeyCheckResumePoint } from './key-check.ts';
import { LiveSource } from './key-source.ts';
import { compareLeases } from './leases.ts';
import { type Authenticate, compareLogins, type Login } from './logins.ts';
import { AlignedPairs, type Alignment, type AlignOptions } from './pair.ts';
import { persistentDifferences } from './recheck.ts';
import {
  buildCheckReport,
  type CheckReport,
  Findings,
  type KeyCheckProgress,
  type NonKeyResults,
  type Omission,
} from './report.ts';
import { RetryBudget } from './retry-budget.ts';
import { scopeOf } from './scope.ts';
import type { Difference, DifferenceKind } from './types.ts';

/*
 * Compares the source and the destination as their clients would read them, while replication runs.
 * Keys are compared at an aligned pair: a source revision and a destination revision at which both
 * must hold the same data. The destination's checkpoint, which records the last source entry
 * written, supplies that pair.
 *
 * Read this file, then key-check.ts. In this folder, only `probe` writes.
 */

/** How long one request is retried while a cluster is unreachable. */
export const RETRY_BUDGET_MS = 30_000;
/** How many of the keys that differ are read at the source's other members too. */
const DISPUTED_KEYS = 4;
const KEY_KINDS: readonly DifferenceKind[] = ['key-missing', 'key-extra', 'value', 'binding'];

/** Options common to all comparisons with the destination. */
export interface CompareOptions extends PaceLimits {
  readonly destination: EtcdClient;
  readonly filter: KeyFilter;
  readonly checkpointPrefix: ByteString;
  /** Compare only source keys with this prefix. The empty string selects all replicated keys. */
  readonly onlyPrefix: ByteString;
  readonly withValues: boolean;
  /** As given to `run`. Data at the destination that the pair does not own is not a difference. */
  readonly nonemptyRules: NonemptyRules;
  /** Maximum number of differences to list. All of them are counted. */
  readonly limit: number;
  readonly logger: Logger;
}

export interface CheckOptions extends CompareOptions {
  readonly source: EtcdClient;
  /** Aligns the two clusters if the destination is a replica, which has no checkpoint. */
  readonly align?: (options: AlignOptions) => Promise<Alignment>;
  /** A faster way to compare all keys. If it returns undefined, they are read. */
  readonly compareHashes?: (() => Promise<KeyCheckProgress | undefined>) | undefined;
  readonly withLeases: boolean;
  readonly withAuth: boolean;
  /**
   * Count the keys first, so that progress has a total. Counting blocks all other requests at the
   * member.
   */
  readonly withTotal?: boolean;
  /** True if no operator waits for the result. */
  readonly isScheduled?: boolean;
  /** Destination users that replication does not touch. */
  readonly keptUsers: readonly string[];
  /** Credentials to try at both clusters. */
  readonly logins?: LoginOptions | undefined;
  /** Where to resume an interrupted check. If undefined, the check starts from the beginning. */
  readonly from?: CheckResumePoint | undefined;
  /** Fraction of values and TTLs to compare, from 0 to 1. */
  readonly share: number;
  /** Selects which keys and leases are in that sample. */
  readonly seed: number;
  /** How long to wait for an aligned pair, or for changes in flight to arrive. */
  readonly waitMs: number;
  /**
   * Returns the index confirmed by the etcd-syncer that replicates between these two clusters, or
   * undefined if none is reachable.
   */
  readonly confirmedIndex: (source: bigint, destination: bigint) => Promise<number | undefined>;
}

interface LoginOptions {
  readonly list: readonly Login[];
  readonly source: Authenticate;
  readonly destination: Authenticate;
}

/** The position of a check in the keyspace, and the differences found so far. */
export interface CheckResumePoint {
  readonly keys: KeyCheckResumePoint;
  readonly counts: Readonly<Partial<Record<DifferenceKind, number>>>;
  /** The first few differences, which the report lists. */
  readonly first: readonly Difference[];
}

/** One read-only comparison of the destination with the source. */
export class Check {
  readonly #options: CheckOptions;
  readonly #retryBudget: RetryBudget;
  readonly #findings: Findings;
  /** Differences that may only be changes in flight. The report calls them `unsettled`. */
  readonly #possiblyInFlight: Findings;
  readonly #startedMs = performance.now();
  /** The members of the source that have answered. */
  readonly #suppliers = new Set<bigint>();
  #ownership: Ownership = { keys: true, leases: true };
  /**
   * True if the destination is fed by the watch source, whose positions are revisions rather than
   * raft indexes.
   */
  #isWatchSource = false;
  #checkpoint: Checkpoint | undefined;
  #keyCheck: KeyCheck | undefined;
  /**
   * The resume point after the last key. A resumed check compares leases, users and roles again.
   */
  #resumePointAfterKeys: CheckResumePoint | undefined;
  #nonKeyResults: Partial<NonKeyResults> = {};
  /** The check that has replaced this one, at another member of the source. */
  #repetition: Check | undefined;

  constructor(options: CheckOptions) {
    this.#options = options;
    this.#retryBudget = new RetryBudget(options.logger, options.signal, RETRY_BUDGET_MS);
    this.#findings = new Findings(options.limit);
    this.#possiblyInFlight = new Findings(options.limit);
    if (options.from !== undefined) this.#findings.restore(options.from);
  }

  /** The resume point for another check, if there is one yet. */
  get resumePoint(): CheckResumePoint | undefined {
    if (this.#repetition !== undefined) return this.#repetition.resumePoint;
    if (this.#resumePointAfterKeys !== undefined) return this.#resumePointAfterKeys;
    const keys = this.#keyCheck?.resumePoint;
    if (keys === undefined) return undefined;
    return { keys, counts: this.#findings.counts, first: this.#findings.first };
  }

  /**
   * Throws SAME_CLUSTER, CHECK_NO_CHECKPOINT, CHECK_NO_PAIR or SOURCE_HISTORY_DIVERGED if the
   * clusters cannot be compared, and STANDBY_SOURCE_DIVIDED if the source's other members contradict
   * the one that was read, and none of them has a majority.
   */
  async run(): Promise<CheckReport> {
    const { source: client, logger } = this.#options;
    const header = await this.#sourceHeader();
    const { clusterId } = header;
    using majority = new Majority({ client, clusterId, readableKey: this.#readableKey, logger });
    await majority.voters.connect();
    try {
      return await this.#compareUnlessRefuted(header, majority);
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (code !== 'STANDBY_SOURCE_DIVIDED') throw error;
      const source = await majority.chooseSupplier();
      logger.warn({ code }, `${message}: comparing with a member of the majority instead`);
      // The hashes and the earlier findings may be the refuted member's too.
      const next = new Check({
        ...this.#options,
        source,
        from: undefined,
        compareHashes: undefined,
      });
      this.#repetition = next;
      return await next.#compareUnlessRefuted(await next.#sourceHeader(), majority);
    }
  }

  async #compareUnlessRefuted(header: ResponseHeader, majority: Majority): Promise<CheckReport> {
    const report = await this.#compare(header).catch(async (error: unknown) => {
      if (toSyncerError(error).code === 'SOURCE_HISTORY_DIVERGED')
        await this.#refuseMinority(majority);
      throw error;
    });
    await this.#refuseMinority(majority);
    return report;
  }

  /** A result that rests on such a member would have the operator overwrite a correct standby. */
  async #refuseMinority(majority: Majority): Promise<void> {
    const reads = this.#findings.first
      .filter(({ kind }) => KEY_KINDS.includes(kind))
      .slice(0, DISPUTED_KEYS)
      .map(({ subject }): KeyRead => {
        const start = this.#options.filter.unmap(subject);
        return { start, end: successor(start), detail: 'all' };
      });
    for (const id of this.#suppliers) await majority.refuseMinority(id, reads);
  }

  async #compare(startHeader: ResponseHeader): Promise<CheckReport> {
    const { destination, align, withLeases, withAuth, logins } = this.#options;
    const { clusterId } = startHeader;
    const readable = this.#readableKey;
    const alignment = await (align?.({
      destination,
      clusterId,
      readable,
      retryBudget: this.#retryBudget,
    }) ?? this.#alignByCheckpoint(clusterId, startHeader.revision));
    const { pairs } = alignment;
    this.#isWatchSource = alignment.isWatched;
    this.#ownership = alignment.ownership;
    const hashed = await this.#options.compareHashes?.();
    const keys = hashed ?? (await this.#checkKeys(pairs));
    // Reading users appends entries to the source's raft log, so it comes last.
    if (withLeases) await this.#checkLeases(pairs);
    if (withAuth) await this.#checkAuth(pairs);
    if (logins !== undefined) await this.#checkLogins(pairs, logins);
    const isAdvancing = await alignment.isReplicating();
    const endHeader = await this.#sourceHeader();
    return buildCheckReport(keys, this.#findings, {
      isByHash: hashed !== undefined,
      clusterId,
      sourceRevision: endHeader.revision,
      isStale: !isAdvancing,
      ...this.#nonKeyResults,
      unsettled: this.#possiblyInFlight.total,
      firstUnsettled: this.#possiblyInFlight.first,
      seconds: this.#seconds,
    });
  }

  /** @param revision the source's revision at the start of the check */
  async #alignByCheckpoint(clusterId: bigint, revision: number): Promise<Alignment> {
    const { destination, filter, checkpointPrefix, waitMs, nonemptyRules } = this.#options;
    const committed = await this.#committedIndex();
    const key = checkpointKey(checkpointPrefix, clusterId);
    const { checkpoint: found, answeredBy } = await this.#readCheckpointUnlessSameCluster(
      clusterId,
      key,
    );
    if (found?.diverged !== undefined) {
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', found.diverged);
    }
    // The checkpoint's revision may be wrong, and a repair would then delete valid keys.
    if (found?.doubt !== undefined)
      throw new SyncerError('STANDBY_DIFFERS', `${found.doubt}: check again after the repair`);
    const isWatched = found?.source === 'watch';
    this.#checkpoint = found;
    const pairs = new AlignedPairs({
      destination,
      checkpointKey: key,
      waitMs,
      retryBudget: this.#retryBudget,
      confirmedIndex: () => this.#options.confirmedIndex(clusterId, answeredBy),
    });
    const index = isWatched ? revision : committed;
    return {
      pairs,
      ownership: ownershipUnder(found, filter, nonemptyRules),
      isWatched,
      isReplicating: () => pairs.isAdvancing(found?.index ?? 0, { index, revision }),
    };
  }

  async #checkKeys(pairs: Alignment['pairs']): Promise<KeyCheckProgress> {
    using task = this.#startTask('checking keys', 'keys');
    const keys = this.#createKeyCheck(pairs);
    this.#keyCheck = keys;
    await keys.run(task.report);
    this.#resumePointAfterKeys = structuredClone(this.resumePoint);
    return keys.progress;
  }

  get #startTask(): typeof startTask {
    return this.#options.isScheduled ? startBackgroundTask : startTask;
  }

  get #seconds(): number {
    return (performance.now() - this.#startedMs) / 1_000;
  }

  /** A source key that etcd-syncer's user may read. */
  get #readableKey(): ByteString {
    const { filter, onlyPrefix } = this.#options;
    return scopeOf(filter, onlyPrefix).source[0] ?? onlyPrefix;
  }

  async #sourceHeader(): Promise<ResponseHeader> {
    const header = await this.#retryBudget.run("read the primary's revision", () =>
      readHeader(this.#options.source, this.#readableKey),
    );
    this.#suppliers.add(header.memberId);
    return header;
  }

  /**
   * Returns the source's commit index (its revision, for the watch source), or undefined if the
   * source reports it to the root role only.
   */
  async #committedIndex(): Promise<number | undefined> {
    const { source } = this.#options;
    if (this.#isWatchSource) return (await this.#sourceHeader()).revision;
    try {
      const { raftIndex } = await this.#retryBudget.run("read the primary's status", () =>
        source.status(),
      );
      return toNumber(raftIndex);
    } catch (error) {
      if (error instanceof SyncerError && error.code === 'SOURCE_PERMISSION') return undefined;
      throw error;
    }
  }

  /**
   * Returns the destination's checkpoint. Throws SAME_CLUSTER if both clients lead to the same
   * cluster.
   *
   * Two separate clusters can have the same cluster ID (see `refuseSource`), so with equal IDs the
   * checkpoint key is read from both. A real source has no such key, or a different one from when
   * it was a standby itself.
   */
  async #readCheckpointUnlessSameCluster(
    clusterId: bigint,
    key: ByteString,
  ): Promise<FoundCheckpoint> {
    const { source, destination } = this.#options;
    const read = (client: EtcdClient): Promise<FoundCheckpoint> =>
      this.#retryBudget.run('read the checkpoint', () => readCheckpoint(client, key));
    const atDestination = await read(destination);
    if (atDestination.answeredBy !== clusterId) return atDestination;
    try {
      // Compare the IDs of the processes that wrote the checkpoints, because the position may
      // advance between the two reads.
      const atSource = await read(source);
      if (atSource.checkpoint?.writer === atDestination.checkpoint?.writer)
        throw sameClusterError(clusterId);
    } catch (error) {
      // The source's checkpoint was overwritten by hand. The destination's is readable, so the
      // clusters differ.
      if (!(error instanceof SyncerError) || error.code !== 'DEST_CHECKPOINT_FORMAT') throw error;
    }
    return atDestination;
  }

  #createKeyCheck(pairs: Alignment['pairs']): KeyCheck {
    const { source, destination, filter, onlyPrefix } = this.#options;
    const { withValues, share, seed } = this.#options;
    const scope = scopeOf(filter, onlyPrefix);
    const live = new LiveSource({
      client: source,
      filter,
      prefixes: scope.source,
      pace: paceOf(this.#options),
      retryBudget: this.#retryBudget,
    });
    return new KeyCheck({
      source: live,
      count: this.#options.withTotal === true ? pair => live.count(pair) : undefined,
      destination,
      pairs,
      filter,
      prefixes: scope.destination,
      withValues,
      share,
      seed,
      ownership: this.#ownership,
      pace: paceOf(this.#options),
      retryBudget: this.#retryBudget,
      findings: this.#findings,
      from: this.#options.from?.keys,
    });
  }

  async #checkLeases(pairs: Alignment['pairs']): Promise<void> {
    using task = this.#startTask('checking leases', 'leases');
    const { source, destination, filter, share, seed, align } = this.#options;
    const options = {
      source,
      sourcePrefix: this.#readableKey,
      destination,
      checkpointPrefix: this.#options.checkpointPrefix,
      ownership: this.#ownership,
      replicates: filter.isIdentity
        ? undefined
        : (key: ByteString) => filter.map(key) !== undefined,
      // A replica forwards each query for a TTL to the source, which would be compared with itself.
      share: align === undefined ? share : 0,
      seed,
      pace: paceOf(this.#options),
      retryBudget: this.#retryBudget,
      onProgress: task.report,
    };
    try {
      await this.#recordPersistentDifferences(pairs, async () => {
        const { differences, compared, foreign } = await compareLeases(options);
        this.#nonKeyResults = { ...this.#nonKeyResults, leases: compared, foreignLeases: foreign };
        return differences;
      });
    } catch (error) {
      const isDenied = error instanceof SyncerError && error.code === 'SOURCE_PERMISSION';
      if (!isDenied || !this.#isWatchSource) throw error;
      this.#skip(
        'leases',
        'the leases were not compared, because --source-user may not list them: use a user with the root role, or add --no-leases',
      );
    }
  }

  #skip(kind: Omission['kind'], text: string): void {
    const { skipped = [] } = this.#nonKeyResults;
    if (!skipped.some(each => each.text === text))
      this.#nonKeyResults = { ...this.#nonKeyResults, skipped: [...skipped, { kind, text }] };
  }

  async #checkAuth(pairs: Alignment['pairs']): Promise<void> {
    const { source, destination, filter, keptUsers } = this.#options;
    const rules = { ownUser: destination.user, keptUsers };
    await this.#recordPersistentDifferences(pairs, async () => {
      const atDestination = await readAuthWithRetry(destination, this.#retryBudget);
      const atSource = renamedAuth(await readAuthWithRetry(source, this.#retryBudget), filter);
      const scope = AuthScope.of(filter, this.#checkpoint);
      const target = scope.target(atDestination, atSource, NEW_AUTH_STATE);
      // At a dedicated standby, every user of the source is expected, even one whose name is taken.
      const wanted = scope.sharesUsers ? target : { ...target, users: atSource.users };
      // What would remain after deleting all that the source lacks belongs to other tenants.
      const accounted = scope.target(atDestination, atSource, atDestination);
      const foreign = removableAuth(accounted, atDestination, rules);
      this.#nonKeyResults = {
        ...this.#nonKeyResults,
        users: wanted.users.size,
        roles: wanted.roles.size,
        foreignUsers: foreign.users,
        foreignRoles: foreign.roles,
      };
      return authDifferences(wanted, atDestination, rules);
    });
  }

  async #checkLogins(
    pairs: Alignment['pairs'],
    { list, source, destination }: LoginOptions,
  ): Promise<void> {
    const withRetry =
      (authenticate: Authenticate): Authenticate =>
      login =>
        this.#retryBudget.run('log in', () => authenticate(login));
    await this.#recordPersistentDifferences(pairs, async () => {
      const result = await compareLogins(list, withRetry(source), withRetry(destination));
      this.#nonKeyResults = { ...this.#nonKeyResults, logins: result.tried };
      for (const text of result.uncompared) this.#skip('password', text);
      return result.differences;
    });
  }

  async #recordPersistentDifferences(
    pairs: Alignment['pairs'],
    compare: () => Promise<readonly Difference[]>,
  ): Promise<void> {
    const { differences, isCertain } = await persistentDifferences({
      compare,
      committedIndex: () => this.#committedIndex(),
      isPolled: this.#isWatchSource,
      pairs,
      retryBudget: this.#retryBudget,
    });
    (isCertain ? this.#findings : this.#possiblyInFlight).add(differences);
  }
}

/** Default wait. An idle etcd-syncer advances its checkpoint only once a minute. */
export const WAIT_SECONDS = 90;

/** The options that have no default. */
type RequiredOption = 'source' | 'destination' | 'confirmedIndex' | 'limit' | 'logger' | 'signal';

/**
 * Returns the default options: compare everything that `run` replicates with this configuration, at
 * full speed. Throws CONFIG_INVALID if the key filter is invalid.
 */
export function defaultCheckOptions(
  config: FilterConfig & DestinationConfig,
): Omit<CheckOptions, RequiredOption> {
  return {
    filter: keyFilterOf(config),
    checkpointPrefix: utf8ToByteString(config.checkpointPrefix),
    onlyPrefix: '' as ByteString,
    withValues: true,
    withLeases: true,
    withAuth: config.auth !== 'skip',
    keptUsers: config.destKeepUsers,
    nonemptyRules: config,
    share: 1,
    seed: 0,
    maxRate: 0,
    maxLoad: 1,
    isBehind: async () => false,
    waitMs: WAIT_SECONDS * 1_000,
  };
}
