import { errorText, toSyncerError } from '../../../../base/errors/errors.ts';
import type { Logger } from '../../../../base/logger.ts';
import type { ByteString } from '../../../../base/model/bytes.ts';
import type { AuthState } from '../../../../base/model/changes.ts';
import type { KeyFilter } from '../../../../base/model/key-filter.ts';
import { FROM_KEY, type KeyRange, successor } from '../../../../base/model/ranges.ts';
import type { EtcdClient } from '../../../../etcd/client/etcd-client.ts';
import {
  factsAtMember,
  factsInState,
  findDisagreements,
  type Item,
} from '../../../../learner/self-check/items.ts';
import {
  describeRead,
  findDifferingRead,
  isOneKey,
  readKeysAt,
} from '../../../../learner/self-check/key-reads.ts';
import { type Question, Sampler } from '../../../../learner/self-check/sampler.ts';
import type { State } from '../../../../storage/state/state.ts';
import type { Comparison } from '../../../source/stream.ts';
import { type ExpectedKeys, expectKeys } from './expected-keys.ts';

const COPY = "etcd-syncer's copy";
/** How long the state may take to reach what the primary has reported. */
const CATCH_UP_MS = 4_000;
/** Under load, the state passes the primary's reported revision within this time. */
const IN_FLIGHT_MS = 1_000;
const MEMBER_TIMEOUT_MS = 3_000;

const SAME: Comparison = { kind: 'same' };
const INCONCLUSIVE: Comparison = { kind: 'inconclusive' };

export interface ModelCheckOptions {
  readonly state: State;
  readonly filter: KeyFilter;
  readonly client: EtcdClient;
  /** The members that are asked for a second opinion. None with --reference-member. */
  readonly endpoints: () => readonly string[];
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  readonly readIndex: (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Asks one member. It can be repeated with another. */
type Attempt = (client: EtcdClient) => Promise<Comparison>;

/**
 * Compares the state, which src/apply has computed from the log, with the primary (invariant 30).
 * Each call sends one small request, unless it finds a difference.
 */
export class ModelCheck {
  readonly sampler = new Sampler();
  readonly #options: ModelCheckOptions;
  /**
   * The state's index at the last two matches of keys. Only the earlier one is certain, since a wrongly
   * refused entry shows only in the revisions of later ones.
   */
  #matched: readonly [number, number] = [0, 0];
  #sweepFrom: ByteString = FROM_KEY;
  /** The users and roles under which the login could not read all keys. */
  #deniedUnder: AuthState | undefined;

  constructor(options: ModelCheckOptions) {
    this.#options = options;
    this.startAt(options.state.resolved.index);
  }

  /** The entries up to this one have had the right results, as far as is known. */
  get verifiedIndex(): number {
    return this.#matched[0];
  }

  /** Call this for entries that the sampler has not seen: those before this process, or in a snapshot. */
  startAt(index: number): void {
    this.#matched = [index, index];
    const hasAuth = this.#options.state.auth.revision > 1;
    this.sampler.addItems([{ kind: 'leases' }]);
    if (hasAuth) this.sampler.addItems([{ kind: 'auth-revision' }]);
  }

  async compare(): Promise<Comparison> {
    const { client, state, logger } = this.#options;
    const question = this.sampler.next();
    const attempt = this.#attemptAt(question);
    const { index } = state.resolved;
    let result: Comparison;
    try {
      result = await attempt(client);
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
      if (question.about === 'item') {
        logger.debug({ item: question.item.kind, reason: errorText(error) }, 'may not compare');
        return INCONCLUSIVE;
      }
      if (this.#deniedUnder === state.auth) throw error;
      this.#deniedUnder = state.auth;
      return await this.#attemptAt(question)(client);
    }
    if (result.kind === 'differs' && (await this.#doesAnotherAgree(attempt))) {
      this.sampler.repeat(question);
      return { kind: 'divided', reason: result.reason };
    }
    if (result.kind !== 'same') return result;
    // Only keys show that the revision is right.
    if (question.about === 'item') return INCONCLUSIVE;
    this.#matched = [this.#matched[1], index];
    return result;
  }

  #attemptAt(question: Question): Attempt {
    if (question.about === 'item')
      return client => this.#compareItem(client, question.item, question.suspected);
    const expected = this.#expect(question.ranges);
    return client => this.#compareKeys(client, expected);
  }

  #expect(ranges: readonly KeyRange[]): ExpectedKeys {
    const { state, filter } = this.#options;
    if (this.#deniedUnder !== state.auth) {
      const expected = expectKeys(state, ranges, this.#sweepFrom);
      this.#sweepFrom = expected.reads.at(-1)?.end ?? FROM_KEY;
      return expected;
    }
    const replicated = ranges.filter(each => isOneKey(each) && filter.map(each.start));
    // A transaction without a read would not check the revision.
    const start = filter.sourcePrefixes[0] || filter.checkpointPrefix;
    return expectKeys(state, [...replicated, { start, end: successor(start) }], undefined);
  }

  async #compareKeys(client: EtcdClient, expected: ExpectedKeys): Promise<Comparison> {
    const { state, filter } = this.#options;
    const { revision, reads, digests } = expected;
    const answer = await readKeysAt(client, reads, revision);
    if (answer === 'future')
      return await this.#confirm(`${COPY} is at revision ${revision}, ahead of the primary`);
    if (answer === 'compacted') {
      const reason = `the primary has compacted revision ${revision}, but ${COPY} has not`;
      const result = await this.#confirm(reason, () => state.compactRevision <= revision);
      return result.kind === 'differs' ? result : INCONCLUSIVE;
    }
    const read = findDifferingRead(reads, digests, answer.digests);
    if (read !== undefined) {
      // The reason is stored at the standby, which must not learn the names of other keys.
      const mayName = filter.isIdentity || (isOneKey(read) && filter.map(read.start));
      const subject = mayName ? describeRead(read) : 'a key';
      return await this.#confirm(
        `${subject} differs between the primary and ${COPY} at revision ${revision}`,
      );
    }
    const isBehind = (): boolean => state.revision < answer.revision;
    if (await this.#untilState(() => !isBehind(), IN_FLIGHT_MS)) return SAME;
    const reason = `the primary is at revision ${answer.revision}, but ${COPY} has applied every entry without reaching it`;
    const result = await this.#confirm(reason, isBehind);
    return result.kind === 'differs' ? result : SAME;
  }

  async #compareItem(
    client: EtcdClient,
    item: Item,
    suspected: readonly string[] = [],
  ): Promise<Comparison> {
    const { state } = this.#options;
    const before = factsInState(item, state);
    const primary = before && (await factsAtMember(item, client));
    if (before === undefined || primary === undefined) return INCONCLUSIVE;
    if (findDisagreements(primary, { name: COPY, before, after: before }).length === 0) return SAME;
    const after = (await this.#catchUp()) ? factsInState(item, state) : undefined;
    const found = after ? findDisagreements(primary, { name: COPY, before, after }) : [];
    const reason = found.find(each => suspected.includes(each));
    if (reason !== undefined) return { kind: 'differs', reason };
    if (after === undefined || found.length > 0)
      this.sampler.repeat({ about: 'item', item, suspected: found });
    return INCONCLUSIVE;
  }

  /**
   * A difference counts only once the state has caught up through raft. That also shows that the
   * learner still has a leader, which it would not after a restore of the primary.
   */
  async #confirm(reason: string, stillHolds = (): boolean => true): Promise<Comparison> {
    return (await this.#catchUp()) && stillHolds() ? { kind: 'differs', reason } : INCONCLUSIVE;
  }

  /** Returns true once the state has every entry that was committed before this call. */
  async #catchUp(): Promise<boolean> {
    const { state, readIndex, signal } = this.#options;
    const index = await readIndex(CATCH_UP_MS, signal);
    if (index === undefined) return false;
    return await this.#untilState(() => state.resolved.index >= index, CATCH_UP_MS);
  }

  #untilState(predicate: () => boolean, timeoutMs: number): Promise<boolean> {
    const { state, signal } = this.#options;
    return state.confirmedAdvanced.until(predicate, { timeoutMs, signal });
  }

  /** A snapshot of a member that differs from its peers might make a correct standby wrong. */
  async #doesAnotherAgree(attempt: Attempt): Promise<boolean> {
    const { client, endpoints } = this.#options;
    const ask = async (endpoint: string): Promise<boolean> => {
      using member = client.onNewConnection(endpoint, { deadlineMs: MEMBER_TIMEOUT_MS });
      return (await attempt(member)).kind === 'same';
    };
    const others = endpoints().filter(endpoint => endpoint !== client.endpoint);
    const answers = await Promise.allSettled(others.map(ask));
    return answers.some(answer => answer.status === 'fulfilled' && answer.value);
  }
}
