import { describe, expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { type LearnerFacts, planLearner } from '../../../src/learner/membership/learner-plan.ts';
import {
  appendPeerUrls,
  decodeLearnerRecord,
  encodeLearnerRecord,
  type LearnerRecord,
  readLearnerRecord,
} from '../../../src/mirror/ha/learner-record.ts';

const MINE = 'http://10.0.0.1:2390';
const OTHER = 'http://10.0.0.2:2390';
const FOREIGN = 'http://10.0.0.9:2380';

function member(id: bigint, url: string, isLearner = true): Member {
  return { id, name: '', clientUrls: [], peerUrls: [url], isLearner };
}

const VOTER = member(1n, 'http://10.1.0.1:2380', false);

function record(fields: Partial<LearnerRecord>): LearnerRecord {
  return {
    destination: 5n,
    instanceId: 'other',
    memberId: 7n,
    peerUrls: [OTHER],
    handOver: undefined,
    fruitless: 0,
    ...fields,
  };
}

function plan(fields: Partial<LearnerFacts>) {
  return planLearner({
    record: undefined,
    members: [VOTER],
    instanceId: 'me',
    peerUrls: [MINE],
    hasEntry: () => false,
    lostLearnerId: undefined,
    ...fields,
  });
}

describe('choosing the learner for a newly active instance', () => {
  test('adds a learner if there is none', () => {
    expect(plan({})).toEqual({ keep: undefined, remove: [], delayMs: 0 });
  });

  test('keeps a learner that was added manually or before --ha was enabled', () => {
    expect(plan({ members: [VOTER, member(7n, MINE)] })).toMatchObject({ keep: 7n, remove: [] });
  });

  test("never adopts an etcd server, even if the record lists that server's URL", () => {
    const server = { ...member(2n, MINE, false), clientUrls: ['http://10.0.0.1:2379'] };
    for (const isLearner of [true, false]) {
      const members = [VOTER, { ...server, isLearner }];
      expect(() => plan({ members })).toThrow(/belongs to member 2, which is an etcd server/);
      expect(() => plan({ members, record: record({ peerUrls: [MINE] }) })).toThrow('etcd server');
    }
  });

  test("keeps the instance's own learner after a restart", () => {
    const members = [VOTER, member(7n, MINE)];
    const own = record({ instanceId: 'me', peerUrls: [MINE] });
    expect(plan({ members, record: own })).toMatchObject({ keep: 7n, remove: [] });
  });

  test('replaces the learner of another instance that crashed', () => {
    const members = [VOTER, member(7n, OTHER)];
    expect(plan({ members, record: record({}) })).toMatchObject({ keep: undefined, remove: [7n] });
  });

  test('replaces the learner if the instances share a URL and acknowledged entries may be missing', () => {
    const members = [VOTER, member(7n, MINE)];
    const shared = record({ peerUrls: [MINE] });
    expect(plan({ members, record: shared })).toMatchObject({ keep: undefined, remove: [7n] });
  });

  test('keeps a released learner if the local log holds its last acknowledged entry', () => {
    const members = [VOTER, member(7n, MINE)];
    const handOver = { index: 90, term: 3, hardTerm: 3, vote: 0n };
    const facts = { members, record: record({ peerUrls: [MINE], handOver }) };
    const hasEntry = (index: number, term: number) => index === 90 && term === 3;
    expect(plan({ ...facts, hasEntry })).toMatchObject({ keep: 7n, remove: [] });
    expect(plan(facts)).toMatchObject({ keep: undefined, remove: [7n] });
  });

  test('replaces the learner if acknowledged entries were lost', () => {
    const members = [VOTER, member(7n, MINE)];
    expect(plan({ members, lostLearnerId: 7n })).toMatchObject({ keep: undefined, remove: [7n] });
    // The new learner was added, but the next step failed.
    const again = [VOTER, member(8n, MINE)];
    expect(plan({ members: again, lostLearnerId: 7n })).toMatchObject({ keep: 8n, remove: [] });
  });

  test('removes a learner that another instance added but never recorded', () => {
    const members = [VOTER, member(8n, OTHER)];
    const begun = record({ memberId: 0n, peerUrls: [MINE, OTHER] });
    expect(plan({ members, record: begun })).toMatchObject({ keep: undefined, remove: [8n] });
  });

  test("leaves unrelated members alone, including a learner that also lists this instance's URL", () => {
    const mixed = { ...member(9n, MINE), peerUrls: [MINE, FOREIGN] };
    const members = [VOTER, member(8n, FOREIGN), mixed];
    expect(plan({ members, record: record({}) }).remove).toEqual([]);
  });

  test("never removes a voter, even if it was another instance's learner", () => {
    const members = [{ ...VOTER, clientUrls: ['http://a:2379'] }, member(7n, OTHER, false)];
    const attempt = () => plan({ members, record: record({}) });
    expect(attempt).toThrow('etcdctl member remove 7 --endpoints=http://a:2379');
    // A one-member source cannot remove the voter, because the removal needs its vote.
    expect(attempt).toThrow(`restart the instance at ${OTHER} with its data directory`);
  });

  test("keeps the instance's own learner after it became a voter, so that it can remove itself", () => {
    const members = [VOTER, member(7n, MINE, false)];
    const own = record({ instanceId: 'me', peerUrls: [MINE] });
    expect(plan({ members, record: own })).toMatchObject({ keep: 7n, remove: [] });
  });

  test('adds no learner after one was promoted to voter, until an operator adds one', () => {
    const promoted = record({ promoted: 7n, peerUrls: [OTHER] });
    expect(plan({ record: promoted })).toMatchObject({ keep: undefined, promoted: 7n });
    for (const url of [MINE, OTHER]) {
      const members = [VOTER, member(8n, url)];
      expect(plan({ record: promoted, members }).promoted).toBeUndefined();
    }
  });

  test('backs off exponentially after learners that made no progress', () => {
    const delays = [0, 1, 2, 3, 30].map(
      fruitless => plan({ record: record({ fruitless }) }).delayMs,
    );
    expect(delays).toEqual([0, 1_000, 2_000, 4_000, 60_000]);
  });
});

describe('the learner record', () => {
  test('round-trips', () => {
    const handOver = { index: 90, term: 3, hardTerm: 4, vote: 0xffff_ffff_ffff_fff0n };
    for (const kept of [
      record({}),
      record({ memberId: 2n ** 64n - 1n, fruitless: 3, handOver, promoted: 9n }),
    ]) {
      expect(decodeLearnerRecord(encodeLearnerRecord(kept), 5n)).toEqual(kept);
    }
  });

  test.each(['', 'null', '{}', '{"format":2}', '{"format":1,"replica_id":"a","peer_urls":[]}'])(
    'is rejected if malformed: %s',
    text => {
      expect(() => decodeLearnerRecord(Buffer.from(text), 5n)).toThrow(/is malformed/);
    },
  );

  test.each([
    ["is ignored if it was restored from another destination's backup", 6n, undefined],
    ['is used if it belongs to this destination', 5n, 7n],
  ])('%s', async (_, cluster_id, memberId) => {
    const range = async () => ({
      header: { cluster_id: toLong(cluster_id) },
      kvs: [{ value: encodeLearnerRecord(record({})) }],
    });
    const client = { range } as unknown as Pick<EtcdClient, 'range'>;
    const found = await readLearnerRecord(client, 'seat' as ByteString);
    expect([found.record?.memberId, found.destination]).toEqual([memberId, cluster_id]);
  });

  test('keeps the most recently used URLs, without duplicates', () => {
    expect(appendPeerUrls([OTHER, MINE], [OTHER])).toEqual([MINE, OTHER]);
    const many = Array.from({ length: 40 }, (_, i) => `http://h${i}:1`);
    expect(appendPeerUrls(many, [MINE])).toHaveLength(32);
    expect(appendPeerUrls(many, [MINE]).at(-1)).toBe(MINE);
  });
});
