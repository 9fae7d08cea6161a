import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import {
  classifyMembers,
  requireDistinctIdSuffixes,
  requireMajority,
  snapshotMembers,
} from '../../../src/replica/member-lists/standby-cluster.ts';
import {
  mayDiffer,
  newClusterVersion,
  requireCompatibleVersions,
} from '../../../src/replica/member-lists/versions.ts';

const SOURCE = 0xabcn;
const REAL = 'http://10.1.0.1:2380';

function member(id: bigint, url: string, fields: Partial<Member> = {}): Member {
  return { id, name: `m${id}`, peerUrls: [url], clientUrls: [], isLearner: false, ...fields };
}

const real = member(1n, REAL, { clientUrls: ['http://10.1.0.1:2379'] });
const own = [member(2n, 'http://10.1.0.9:2480'), member(3n, 'http://10.1.0.9:2481')];

function classify(members: readonly Member[], peers = [REAL]) {
  return classifyMembers({ clusterId: 7n, members }, peers, SOURCE);
}

describe('the members of a standby', () => {
  test('are virtual unless --standby-peers names them', () => {
    expect(classify([real, ...own])).toEqual({ clusterId: 7n, real: [real], virtual: own });
  });

  test.each([
    ['there is no virtual member', [real], [REAL], 'STANDBY_MEMBERS'],
    ['a named member is missing', own, [REAL], 'STANDBY_MEMBERS'],
    [
      'a running member is not named',
      [real, ...own, member(4n, 'http://b:1', { clientUrls: ['http://b:2'] })],
      [REAL],
      'STANDBY_MEMBERS',
    ],
    [
      'there is a learner before the first snapshot',
      [real, ...own, member(4n, 'http://b:1', { isLearner: true })],
      [REAL],
      'STANDBY_MEMBERS',
    ],
  ])('refused: %s', (_, members, peers, code) => {
    expect(() => classify(members, peers)).toThrow(expect.objectContaining({ code }));
  });

  test('show a promotion even if a member has been added since', () => {
    const members = [real, member(4n, 'http://b:1', { clientUrls: ['http://b:2'] })];
    expect(() => classifyMembers({ clusterId: 7n, members }, [REAL], SOURCE, true)).toThrow(
      expect.objectContaining({ code: 'STANDBY_REMOVED' }),
    );
    expect(() => classify(members)).toThrow(expect.objectContaining({ code: 'STANDBY_MEMBERS' }));
  });

  test('need a virtual majority, except while the virtual members are being removed', () => {
    const cluster = classify([real, member(2n, 'http://a:1')]);
    const refused = expect.objectContaining({ code: 'STANDBY_MEMBERS' });
    expect(() => requireMajority(cluster)).toThrow(refused);
    requireMajority(classify([real, ...own]));
  });

  test("must not forward writes if their request IDs could collide with a source member's", () => {
    const cluster = classify([real, ...own]);
    requireDistinctIdSuffixes(cluster, [member(0x1_0002n, 'http://b:1')]);
    const refused = expect.objectContaining({ code: 'STANDBY_MEMBERS' });
    expect(() => requireDistinctIdSuffixes(cluster, [member(0x1_0001n, 'http://b:1')])).toThrow(
      refused,
    );
  });

  test('are not overwritten if they were seeded from another source', () => {
    const seeded = snapshotMembers(classify([real, ...own]), SOURCE);
    expect(classify(seeded).virtual.map(({ id }) => id)).toEqual([2n, 3n]);
    const seededByOther = snapshotMembers(classify([real, ...own]), 0xdefn);
    expect(() => classify(seededByOther)).toThrow(
      expect.objectContaining({ code: 'STANDBY_OTHER_SOURCE' }),
    );
  });
});

test.each([
  [['3.5.30'], ['3.5.16'], true],
  [['3.7.1', '3.7.0'], ['3.7.1'], true],
  [[], ['3.6.14'], true],
  [['3.5.30'], ['3.6.14'], true],
  [['3.5.30', '3.6.14'], ['3.6.14'], true],
  [['3.5.30'], ['3.5.30', '3.6.14'], true],
  [['3.5.30'], ['3.7.1'], false],
  [['3.5.30', '3.6.14'], ['3.5.30'], false],
  [['3.4.23'], ['3.4.23'], false],
  [['3.8.0'], ['3.8.0'], false],
])('source %j, standby %j: %s', (source, standby, isCompatible) => {
  const validate = (): void => requireCompatibleVersions(source, standby);
  if (isCompatible) validate();
  else expect(validate).toThrow(expect.objectContaining({ code: 'STANDBY_VERSION' }));
});

test.each([
  ['3.4.23', '3.4.23', 'needs etcd 3.5 to 3.7'],
  ['3.7.5', '3.8.0', 'only with etcd 3.5 to 3.7: upgrade etcd-syncer'],
  ['3.8.0', '3.7.5', 'only with etcd 3.5 to 3.7: upgrade etcd-syncer'],
  ['3.6.14', '3.5.30', "needs the primary's minor version or the next one"],
])('the refusal of %s and %s says what is needed', (source, standby, text) => {
  expect(() => requireCompatibleVersions([source], [standby])).toThrow(text);
});

test('detects releases that reject different requests', () => {
  expect(mayDiffer(['3.5.30'], ['3.5.30'])).toBe(false);
  expect(mayDiffer(['3.5.30'], ['3.5.16'])).toBe(true);
  expect(mayDiffer(['3.5.35'], ['3.5.36'])).toBe(true);
  expect(mayDiffer([], ['3.6.14'])).toBe(false);
});

test.each([
  ['3.5.33', '3.5.35'],
  ['3.5.36', '3.5.99'],
  ['3.6.14', '3.6.99'],
  ['3.7.1', '3.7.99'],
])('a newer patch alone is no difference: %s and %s', (primary, standby) => {
  expect(mayDiffer([primary], [standby])).toBe(false);
});

test('the cluster version follows the oldest member', () => {
  expect(newClusterVersion('3.5.0', ['3.6.14', '3.6.14'])).toBe('3.6.0');
  expect(newClusterVersion('3.5.0', ['3.5.30', '3.6.14'])).toBeUndefined();
  expect(newClusterVersion('3.6.0', ['3.6.14'])).toBeUndefined();
});
