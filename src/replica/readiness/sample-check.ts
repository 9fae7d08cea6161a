import type { ByteString } from '../../base/model/bytes.ts';
import {
  describeRead,
  findDifferingRead,
  isOneKey,
  type KeyRead,
  readKeysAt,
} from '../../clusters/majority/key-reads.ts';
import type { Majority } from '../../clusters/majority/majority.ts';
import {
  describeDispute,
  describeSilence,
  type Tally,
  type Vote,
} from '../../clusters/majority/tally.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import {
  authRevisionFacts,
  type Facts,
  factsAtMember,
  findDisagreements,
  type Item,
  MAX_LISTED_LEASES,
} from '../../learner/self-check/items.ts';
import { type Question, Sampler } from '../../learner/self-check/sampler.ts';
import { findRevisionDifference, type MemberReport, type Problem } from '../core/readiness.ts';
import type { MemberInspector } from './member-inspector.ts';

/** The items that a member reports by itself. It passes other requests on to the primary. */
const ITEMS: readonly Item[] = [{ kind: 'leases' }, { kind: 'auth-revision' }];

/** A dispute is put to the primary's members again after this time, and lapses if it is not renewed. */
const DISPUTE_MS = { renewal: 10_000, expiry: 30_000 };

/** What a member of the primary says about the standby; undefined if the answer proves nothing. */
type Result =
  { readonly vote: 'same' } | { readonly vote: 'differs'; readonly reason: string } | undefined;

type Member = Pick<MemberInspector, 'name' | 'client' | 'readAuthRevision'>;

/**
 * Notices a member that has applied an entry differently from the primary (invariant 30). Comparing
 * revisions shows that only while the primary is idle, and hashes are expensive. So this compares the
 * keys of recent entries at one revision, the list of leases, and the auth revision.
 *
 * The primary's members are asked in turn. A difference counts only if a majority of them confirms it,
 * since the remedy is to erase the standby's member.
 */
export class SampleCheck {
  readonly sampler = new Sampler(({ kind }) => ITEMS.some(item => item.kind === kind));
  /** A difference in leases, users or roles. No hash covers those, so it is checked until it is gone. */
  itemDifference: string | undefined;
  readonly #majority: Majority;
  #dispute: { readonly problem: Problem; readonly atMs: number } | undefined;
  /** The kinds of question that the same member must answer again. */
  readonly #repeated = new Set<Question['about']>();

  constructor(majority: Majority) {
    this.#majority = majority;
    this.sampler.addItems(ITEMS);
  }

  /** A difference that no majority of the primary has confirmed. */
  get dispute(): Problem | undefined {
    return this.#isDisputedWithin(DISPUTE_MS.expiry) ? this.#dispute?.problem : undefined;
  }

  /**
   * Asks one member of the primary, unless it finds a difference. Returns one in keys.
   *
   * @param members those that follow the leader
   * @param leases how many the standby has, if that is known
   */
  async compare(
    members: readonly Member[],
    leases: number | undefined,
  ): Promise<string | undefined> {
    const { voters } = this.#majority;
    const question = this.sampler.next();
    this.#repeated.delete(question.about);
    if (question.about === 'item') {
      if (question.item.kind !== 'leases' || (leases ?? 0) <= MAX_LISTED_LEASES)
        await this.#compareItem(members, question);
      return undefined;
    }
    const reads = question.ranges
      .filter(isOneKey)
      .map((key): KeyRead => ({ ...key, detail: 'revisions' }));
    // The inspection compares revisions too, but only with the member behind --source-endpoints.
    if (reads.length === 0 && voters.isSingle) return undefined;
    const attempt = (primary: EtcdClient): Promise<Result> =>
      reads.length > 0
        ? compareKeys(primary, members, reads)
        : compareRevisions(primary, members, voters.readableKey);
    const result = await voters.askInTurn(attempt);
    if (result?.vote !== 'differs') {
      if (this.#repeated.size === 0) voters.nextTurn();
      return undefined;
    }
    const vote = async (client: EtcdClient) => (await attempt(client))?.vote;
    const isConfirmed = (await this.poll(result.reason, vote)) === 'refuted';
    if (!isConfirmed) this.#repeat(question);
    return isConfirmed ? result.reason : undefined;
  }

  /**
   * Returns true if a majority of the primary confirms a difference in revisions.
   *
   * @param inspect reads the revisions of the standby's members again
   */
  async confirmRevisions(
    reason: string,
    inspect: () => Promise<readonly MemberReport[]>,
  ): Promise<boolean> {
    const { voters } = this.#majority;
    if (voters.isSingle) return true;
    if (this.#isDisputedWithin(DISPUTE_MS.renewal)) return false;
    await voters.connect();
    const before = new Map<bigint, number>();
    await voters.poll(async (_, { memberId, revision }) => void before.set(memberId, revision));
    const reports = await inspect();
    const tally = await voters.poll(async (_, { memberId, revision }) => {
      const earlier = before.get(memberId);
      if (earlier === undefined) return undefined;
      return findRevisionDifference(reports, earlier, revision) ? 'differs' : 'same';
    });
    // Under load, writes in flight can hide a real difference from some members.
    const [dissenter] = tally.agreeing.length > 0 ? tally.differing : [];
    if (dissenter && tally.outcome !== 'refuted') {
      const agreement = await this.#majority.agreesWith(dissenter.id, []);
      if (agreement.is !== 'no') return false;
    }
    return this.#conclude(reason, tally) === 'refuted';
  }

  async #compareItem(
    members: readonly Member[],
    question: Question & { about: 'item' },
  ): Promise<void> {
    const { item, suspected = [] } = question;
    const attempt = (primary: EtcdClient) => compareItem(primary, members, item);
    const found =
      (await this.#majority.voters.askInTurn(attempt).catch((error: unknown) => {
        this.sampler.repeat(question);
        throw error;
      })) ?? [];
    if (found.length > 0) this.#repeat({ ...question, suspected: found });
    const reason = found.find(each => suspected.includes(each));
    const vote = async (client: EtcdClient): Promise<Vote | undefined> => {
      const answer = await attempt(client);
      return answer && (answer.some(each => each === reason) ? 'differs' : 'same');
    };
    this.itemDifference =
      reason && (await this.poll(reason, vote)) === 'refuted' ? reason : undefined;
  }

  /** Puts a difference to the primary's members. Unless they refute the standby, it is a dispute. */
  async poll(
    reason: string,
    vote: (client: EtcdClient) => Promise<Vote | undefined>,
  ): Promise<Tally['outcome']> {
    const { voters } = this.#majority;
    if (voters.isSingle) return 'refuted';
    await voters.connect();
    return this.#conclude(reason, await voters.poll(vote));
  }

  #conclude(reason: string, tally: Tally): Tally['outcome'] {
    const problem = problemOf(reason, tally);
    this.#dispute = problem && { problem, atMs: performance.now() };
    return tally.outcome;
  }

  #repeat(question: Question): void {
    this.sampler.repeat(question);
    this.#repeated.add(question.about);
  }

  #isDisputedWithin(ms: number): boolean {
    return this.#dispute !== undefined && performance.now() - this.#dispute.atMs < ms;
  }
}

/** A planned operation may go on once a majority has sided with the standby. */
function problemOf(reason: string, tally: Tally): Problem | undefined {
  const { outcome, differing } = tally;
  if (outcome === 'short') {
    const text = `the standby's data may differ from the primary's (${reason}), but ${describeSilence(tally)}`;
    return { code: 'STANDBY_UNCOMPARED', text, isBlocker: true };
  }
  if (outcome === 'refuted' || differing.length === 0) return undefined;
  const text = describeDispute(tally);
  return { code: 'STANDBY_SOURCE_DIVIDED', text, isBlocker: outcome === 'split' };
}

/** For an idle primary. A write in flight could hide a difference, so a match then proves nothing. */
async function compareRevisions(
  primary: EtcdClient,
  members: readonly Member[],
  key: ByteString,
): Promise<Result> {
  const read = async ({ name, client }: Member): Promise<MemberReport[]> =>
    client ? [{ name, revision: (await readHeader(client, key)).revision }] : [];
  const before = (await readHeader(primary, key)).revision;
  const reports = answersOf(await Promise.allSettled(members.map(read))).flat();
  const after = (await readHeader(primary, key)).revision;
  const reason = findRevisionDifference(reports, before, after);
  if (reason !== undefined) return { vote: 'differs', reason };
  return reports.length > 0 && before === after ? { vote: 'same' } : undefined;
}

async function compareKeys(
  primary: EtcdClient,
  members: readonly Member[],
  reads: readonly KeyRead[],
): Promise<Result> {
  const expected = await readKeysAt(primary, reads, 0);
  if (typeof expected !== 'object') return undefined;
  const { revision, digests } = expected;
  const compare = async ({ name, client }: Member): Promise<Result> => {
    const answer = client && (await readKeysAt(client, reads, revision));
    if (answer === 'future') {
      const reason = `member ${name} has applied every entry without reaching the primary's revision ${revision}`;
      return { vote: 'differs', reason };
    }
    if (typeof answer !== 'object') return undefined;
    const read = findDifferingRead(reads, digests, answer.digests);
    if (read === undefined) return { vote: 'same' };
    const reason = `${describeRead(read)} differs between the primary and member ${name} at revision ${revision}`;
    return { vote: 'differs', reason };
  };
  const results = answersOf(await Promise.allSettled(members.map(compare)));
  return results.find(result => result?.vote === 'differs') ?? results.find(Boolean);
}

/** Returns the disagreements, or undefined if nothing could be compared. */
async function compareItem(
  primary: EtcdClient,
  members: readonly Member[],
  item: Item,
): Promise<readonly string[] | undefined> {
  const read = async (member: Member): Promise<{ name: string; facts: Facts }[]> => {
    const facts = await factsOf(member, item);
    return facts ? [{ name: `member ${member.name}`, facts }] : [];
  };
  const copies = answersOf(await Promise.allSettled(members.map(read))).flat();
  const expected = copies.length > 0 ? await factsAtMember(item, primary) : undefined;
  if (expected === undefined) return undefined;
  return copies.flatMap(({ name, facts }) =>
    findDisagreements(expected, { name, before: facts, after: facts }),
  );
}

async function factsOf(member: Member, item: Item): Promise<Facts | undefined> {
  if (item.kind !== 'auth-revision')
    return member.client && (await factsAtMember(item, member.client));
  const revision = (await member.readAuthRevision()) ?? 0;
  // Asking the primary adds an entry to its log, which is needless if it has never had users.
  return revision > 1 ? authRevisionFacts(revision) : undefined;
}

/** Leaves out the members that failed, which the inspection reports. */
function answersOf<T>(results: readonly PromiseSettledResult<T>[]): T[] {
  return results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
}
