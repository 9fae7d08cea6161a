import type { KeyRange } from '../../base/model/ranges.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import {
  authRevisionFacts,
  type Facts,
  factsAtMember,
  findDisagreements,
  type Item,
  MAX_LISTED_LEASES,
} from '../../learner/self-check/items.ts';
import {
  describeRead,
  findDifferingRead,
  isOneKey,
  type KeyRead,
  readKeysAt,
} from '../../learner/self-check/key-reads.ts';
import { Sampler } from '../../learner/self-check/sampler.ts';
import type { MemberInspector } from './member-inspector.ts';

/** The items that a member reports by itself. It passes other requests on to the primary. */
const ITEMS: readonly Item[] = [{ kind: 'leases' }, { kind: 'auth-revision' }];

type Member = Pick<MemberInspector, 'name' | 'client' | 'readAuthRevision'>;

/**
 * Notices a member that has applied an entry differently from the primary (invariant 30). Comparing
 * revisions shows that only while the primary is idle, and hashes are expensive. So this compares the
 * keys of recent entries at one revision, the list of leases, and the auth revision.
 */
export class SampleCheck {
  readonly sampler = new Sampler(({ kind }) => ITEMS.some(item => item.kind === kind));
  /** A difference in leases, users or roles. No hash covers those, so it is checked until it is gone. */
  itemDifference: string | undefined;

  constructor() {
    this.sampler.addItems(ITEMS);
  }

  /**
   * Sends at most one request to the primary, and returns a difference in keys.
   *
   * @param members those that follow the leader
   * @param leases how many the standby has, if that is known
   */
  async compare(
    primary: EtcdClient,
    members: readonly Member[],
    leases: number | undefined,
  ): Promise<string | undefined> {
    const question = this.sampler.next();
    if (question.about === 'keys') return await compareKeys(primary, members, question.ranges);
    const { item, suspected = [] } = question;
    if (item.kind === 'leases' && (leases ?? 0) > MAX_LISTED_LEASES) return undefined;
    const found = await compareItem(primary, members, item).catch((error: unknown) => {
      this.sampler.repeat(question);
      throw error;
    });
    this.itemDifference = found.find(each => suspected.includes(each));
    if (found.length > 0) this.sampler.repeat({ ...question, suspected: found });
    return undefined;
  }
}

async function compareKeys(
  primary: EtcdClient,
  members: readonly Member[],
  ranges: readonly KeyRange[],
): Promise<string | undefined> {
  const reads = ranges.filter(isOneKey).map((key): KeyRead => ({ ...key, detail: 'revisions' }));
  const expected = reads.length > 0 && (await readKeysAt(primary, reads, 0));
  if (typeof expected !== 'object') return undefined;
  const { revision, digests } = expected;
  const compare = async ({ name, client }: Member): Promise<string | undefined> => {
    const answer = client && (await readKeysAt(client, reads, revision));
    if (answer === 'future')
      return `member ${name} has applied every entry without reaching the primary's revision ${revision}`;
    const read = typeof answer === 'object' && findDifferingRead(reads, digests, answer.digests);
    if (!read) return undefined;
    return `${describeRead(read)} differs between the primary and member ${name} at revision ${revision}`;
  };
  return answersOf(await Promise.allSettled(members.map(compare))).find(Boolean);
}

async function compareItem(
  primary: EtcdClient,
  members: readonly Member[],
  item: Item,
): Promise<readonly string[]> {
  const read = async (member: Member): Promise<{ name: string; facts: Facts }[]> => {
    const facts = await factsOf(member, item);
    return facts ? [{ name: `member ${member.name}`, facts }] : [];
  };
  const copies = answersOf(await Promise.allSettled(members.map(read))).flat();
  const expected = copies.length > 0 ? await factsAtMember(item, primary) : undefined;
  if (expected === undefined) return [];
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
