import { errorText, toSyncerError } from '../../../../base/errors/errors.ts';
import type { Logger } from '../../../../base/logger.ts';
import type { ByteString } from '../../../../base/model/bytes.ts';
import type { AuthState } from '../../../../base/model/changes.ts';
import type { KeyFilter } from '../../../../base/model/key-filter.ts';
import { FROM_KEY, type KeyRange, successor } from '../../../../base/model/ranges.ts';
import {
  describeRead,
  findDifferingRead,
  isOneKey,
  readKeysAt,
} from '../../../../clusters/majority/key-reads.ts';
import {
  describeDispute,
  describeSilence,
  type Vote,
  type Voter,
} from '../../../../clusters/majority/tally.ts';
import type { Voters } from '../../../../clusters/majority/voters.ts';
import type { EtcdClient } from '../../../../etcd/client/etcd-client.ts';
import {
  factsAtMember,
  factsInState,
  findDisagreements,
  type Item,
} from '../../../../learner/self-check/items.ts';
import { type Question, Sampler } from '../../../../learner/self-check/sampler.ts';
import type { State } from '../../../../storage/state/state.ts';
import type { Comparison } from '../../../source-api/stream.ts';
import { type ExpectedKeys, expectKeys } from './expected-keys.ts';

const COPY = "etcd-syncer's copy";
/** How long the state may take to reach what the primary has reported. */
const CATCH_UP_MS = 4_000;
/** Under load, the state passes the primary's reported revision within this time. */
const IN_FLIGHT_MS = 1_000;

const SAME: Comparison = { kind: 'same' };
const INCONCLUSIVE: Comparison = { kind: 'inconclusive' };
const VOTES: Partial<Record<Comparison['kind'], Vote>> = { same: 'same', differs: 'differs' };

export interface ModelCheckOptions {
  readonly state: State;
  readonly filter: KeyFilter;
  readonly voters: Voters;
  /** A client of --reference-member, which is then the only member that is asked. */
  readonly reference: EtcdClient | undefined;
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  readonly readIndex: (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Asks one member. It can be repeated with another. */
type Attempt = (client: EtcdClient) => Promise<Comparison>;

/** A question, with the key at which its sweep starts. */
type Subject = Question & { readonly sweepFrom: ByteString };

/** A subject on which a member has differed from the state. All are asked until none does. */
interface Dispute {
  readonly subject: Subject;
  readonly reason: string;
  /** True once a majority has agreed with the state. The dispute then takes only every second round. */
  readonly isOutvoted: boolean;
}

/**
 * Compares the state, which src/apply has computed from the log, with the primary (invariant 30).
 * Each call sends one small request, to each member in turn. A difference is put to all of them.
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
  #dispute: Dispute | undefined;
  #rounds = 0;
  /** True while a disagreement about an item waits for the same member's second answer. */
  #isItemSuspected = false;
  #differingVoters: readonly Voter[] | undefined;

  constructor(options: ModelCheckOptions) {
    this.#options = options;
    this.startAt(options.state.resolved.index);
  }

  /** The entries up to this one have had the right results, as far as is known. */
  get verifiedIndex(): number {
    return this.#matched[0];
  }

  /** The majority that has differed from the state, until a snapshot replaces it. */
  get differingVoters(): readonly Voter[] | undefined {
    return this.#differingVoters;
  }

  /** Call this for entries that the sampler has not seen: those before this process, or in a snapshot. */
  startAt(index: number): void {
    this.#matched = [index, index];
    this.#dispute = undefined;
    this.#differingVoters = undefined;
    const hasAuth = this.#options.state.auth.revision > 1;
    this.sampler.addItems([{ kind: 'leases' }]);
    if (hasAuth) this.sampler.addItems([{ kind: 'auth-revision' }]);
  }

  async compare(): Promise<Comparison> {
    const { state, voters, reference } = this.#options;
    const dispute = this.#dispute;
    this.#rounds += 1;
    if (dispute && !(dispute.isOutvoted && this.#rounds % 2 === 0))
      return await this.#poll(dispute);
    const subject = { ...this.sampler.next(), sweepFrom: this.#sweepFrom };
    const { index } = state.resolved;
    const result = await this.#askOne(subject);
    if (result.kind === 'differs' && !(reference || voters.isSingle))
      return await this.#poll({ subject, reason: result.reason, isOutvoted: false });
    if (result.kind !== 'same') return result;
    // Only keys show that the revision is right.
    if (subject.about === 'item') return INCONCLUSIVE;
    if (!this.#isItemSuspected) voters.nextTurn();
    this.#matched = [this.#matched[1], index];
    return result;
  }

  async #askOne(subject: Subject): Promise<Comparison> {
    const { state, voters, reference, logger } = this.#options;
    const ask = (attempt: Attempt): Promise<Comparison> =>
      reference ? attempt(reference) : voters.askInTurn(attempt);
    if (subject.about === 'item') this.#isItemSuspected = false;
    try {
      return await ask(this.#attemptAt(subject));
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
      if (subject.about === 'item') {
        logger.debug({ item: subject.item.kind, reason: errorText(error) }, 'may not compare');
        return INCONCLUSIVE;
      }
      if (this.#deniedUnder === state.auth) throw error;
      this.#deniedUnder = state.auth;
      return await ask(this.#attemptAt(subject));
    }
  }

  /** Silence is not agreement: a snapshot of a member that differs from its peers would make a correct standby wrong. */
  async #poll(dispute: Dispute): Promise<Comparison> {
    const { voters } = this.#options;
    const { subject, reason, isOutvoted } = dispute;
    const attempt = this.#attemptAt(subject);
    await voters.connect();
    const tally = await voters.poll(async client => VOTES[(await attempt(client)).kind]);
    const { outcome, differing } = tally;
    this.#dispute = undefined;
    if (outcome === 'refuted') {
      this.#differingVoters = differing;
      return { kind: 'differs', reason };
    }
    if (outcome === 'agreed' && differing.length === 0) return SAME;
    if (outcome === 'short') {
      this.#dispute = dispute;
      return isOutvoted
        ? INCONCLUSIVE
        : { kind: 'unconfirmed', reason, waitsFor: describeSilence(tally) };
    }
    const hasMajority = outcome === 'agreed';
    this.#dispute = { ...dispute, isOutvoted: hasMajority };
    return { kind: 'divided', hasMajority, reason: describeDispute(tally) };
  }

  #attemptAt(subject: Subject): Attempt {
    if (subject.about === 'item')
      return client => this.#compareItem(client, subject.item, subject.suspected);
    const expected = this.#expect(subject.ranges, subject.sweepFrom);
    return client => this.#compareKeys(client, expected);
  }

  #expect(ranges: readonly KeyRange[], sweepFrom: ByteString): ExpectedKeys {
    const { state, filter } = this.#options;
    if (this.#deniedUnder !== state.auth) {
      const expected = expectKeys(state, ranges, sweepFrom);
      if (sweepFrom === this.#sweepFrom) this.#sweepFrom = expected.reads.at(-1)?.end ?? FROM_KEY;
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
    this.#isItemSuspected = found.length > 0;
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
}
