import { describe, expect, test } from 'vitest';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import {
  adoptionMembers,
  reservationId,
  reservationIn,
} from '../../../src/replica/member-lists/adoption-members.ts';
import {
  type Destination,
  findDataBlockers,
  findPairBlocker,
} from '../../../src/replica/core/adoption-guards.ts';
import { chooseMoves } from '../../../src/replica/core/enrolment.ts';
import { directedConfig } from '../../../src/replica/records/direction.ts';
import { describeNetwork } from '../../../src/replica/adopt/adoption-checks.ts';

const load = (flags: GivenFlags = {}) =>
  loadConfig({ mode: 'replica', listenPeerUrls: 'http://here:2390', ...flags }, {});
const urls = (host: string, ...ports: number[]) => ports.map(port => `http://${host}:${port}`);
const member = (name: string, id = 1n) => ({
  id,
  name,
  peerUrls: urls(name, 2380),
  clientUrls: urls(name, 2379),
  isLearner: false,
});

describe("the virtual members' URLs", () => {
  test("follow the learner's listen and advertised addresses", () => {
    const config = load({
      listenPeerUrls: 'http://[::]:2390',
      initialAdvertisePeerUrls: 'http://nat:80',
    });
    expect(config.standbyListenPeerUrls).toEqual(urls('[::]', 2391, 2393, 2395, 2397, 2399, 2401));
    expect(config.switchoverAdvertisePeerUrls).toEqual(urls('nat', 82, 84, 86, 88, 90, 92));
  });

  test('stay the same when the range is widened', () => {
    expect(load({ virtualMemberPorts: '3000-3003' }).switchoverListenPeerUrls).toEqual(
      urls('here', 3001, 3003),
    );
    expect(load({ virtualMemberPorts: '3000-3005' }).switchoverListenPeerUrls).toEqual(
      urls('here', 3001, 3003, 3005),
    );
  });

  test('leave a hand-made standby and its ports alone', () => {
    const standbyListenPeerUrls = urls('here', 2391, 2392);
    const config = load({ standbyListenPeerUrls, standbyPeers: 'http://b:2380' });
    expect(config).toMatchObject({
      standbyListenPeerUrls,
      standbyAdvertisePeerUrls: [],
      managesStandby: false,
    });
    expect(config.switchoverListenPeerUrls[0]).toBe('http://here:2394');
  });

  test.each(['2391', '2402-2391', '0-10', '2391-2392', '1000-2000', '65530-65540'])(
    'reject the range %s',
    virtualMemberPorts => {
      expect(() => load({ virtualMemberPorts })).toThrow('must be a range');
    },
  );

  test('are listed for the firewall and the certificates', () => {
    const findings = describeNetwork(load({ listenPeerUrls: 'https://here:2390' }), [
      member('a'),
      member('b'),
    ]);
    expect(findings.map(({ text }) => text)).toEqual([
      expect.stringContaining('(a, b) to here:2390-2402'),
      expect.stringContaining('a:2379-2380, b:2379-2380'),
      expect.stringContaining('--peer-cert-file must name here '),
    ]);
  });
});

test('stored peer URLs count only while --dest-endpoints names the same cluster', () => {
  const standby = { clusterId: 2n, members: [member('b')], retiredUrls: [], foundAt: ['lb:2379'] };
  const peersFor = (destEndpoints: string) =>
    directedConfig(load({ destEndpoints }), { count: 0 }, () => ({ standby })).standbyPeers;
  expect(['b:2379', 'lb:2379', 'c:2379'].map(peersFor)).toEqual([
    urls('b', 2380),
    urls('b', 2380),
    [],
  ]);
});

test("after a switchover, a cluster without TLS files of its own gets the old source's", () => {
  const cluster = (clusterId: bigint, name: string) => ({
    clusterId,
    real: [member(name)],
    virtual: [member('virtual', 2n)] as const,
    learner: member('learner', 3n),
  });
  const last = { source: cluster(1n, 'a'), standby: cluster(2n, 'b'), termLimit: 9 };
  const caAfter = (flags: GivenFlags) =>
    directedConfig(load(flags), { count: 1, last }, () => ({})).sourceCacert;
  expect(caAfter({ sourceCacert: '/a.crt' })).toBe('/a.crt');
  expect(caAfter({ sourceCacert: '/a.crt', destCacert: '/b.crt' })).toBe('/b.crt');
});

describe('the guards', () => {
  const source = {
    clusterId: 0xan,
    revision: 9,
    upstream: [0xcn],
    isReversed: false,
    hasChangedRoles: false,
  };
  const contents = { revision: 5, leases: 0, users: 0, hasV2Keys: false };
  const base: Destination = {
    clusterId: 0xbn,
    contents,
    origin: 'unknown',
    watchers: 0,
    isWritten: false,
  };
  const empty = { contents: { ...contents, revision: 1 } };
  const [overwrite, force] = [{ overwrite: 0xbn }, { overwrite: 0xbn, force: true }];

  test.for([
    ['allow', empty, undefined],
    ['allow', { origin: 'mirror' }, overwrite],
    ['allow', { origin: 'standby' }, overwrite],
    ['allow', { origin: 'promoted' }, force],
    ['not empty', {}, undefined],
    ['not empty', {}, {}],
    ['v2 API', { contents: { ...empty.contents, hasV2Keys: true } }, undefined],
    ['promoted', { ...empty, origin: 'promoted' }, undefined],
    ['--force', { origin: 'promoted' }, overwrite],
    ['--force', { origin: 'standby-of-other' }, overwrite],
    ['--force', {}, overwrite],
    ['cluster b, not a', {}, { ...force, overwrite: 0xan }],
    ['receiving writes', { isWritten: true }, force],
    ['2 watchers', { watchers: 2 }, force],
  ] as const)('case %#: %s', ([expected, destination, request]) => {
    expect(findDataBlockers(source, { ...base, ...destination }, request)).toEqual(
      expected === 'allow' ? [] : [expect.stringContaining(expected)],
    );
  });

  test("refuse the source itself, the source's primary, and a cluster with a learner", () => {
    const endpoints = ['http://b1:2379'];
    expect(findPairBlocker(source, { clusterId: 0xan, endpoints })).toContain('both cluster a');
    expect(findPairBlocker(source, { clusterId: 0xcn, endpoints })).toContain('a standby of');
    expect(findPairBlocker(source, { clusterId: 0xbn, endpoints, learnerId: 0x1fn })).toContain(
      '`etcdctl --endpoints=http://b1:2379 member remove 1f`',
    );
  });

  test('do not suggest swapped endpoints once the roles are reversed', () => {
    const reversed = { ...source, isReversed: true, learnerId: 0x1fn };
    const [blocker] = findDataBlockers(reversed, base, undefined);
    expect(blocker).not.toContain('swapped');
    expect(blocker).toMatch(
      /clients use cluster b instead.*remove 1f.*reset.*--overwrite=a --force/,
    );
    expect(findPairBlocker(reversed, { clusterId: 0xan, endpoints: [] })).toContain(
      'their original',
    );
  });
});

test('the reservation of any attempt is recognized, in its own cluster only', () => {
  const members = adoptionMembers(reservationId(7n, 3), [member('b')], urls('here', 1, 2));
  expect(reservationIn({ clusterId: 7n, members })).toBe(members[1]);
  expect(reservationIn({ clusterId: 8n, members })).toBeUndefined();
});

test.for([
  { owners: 'x x x x', moved: [3n] },
  { owners: 'x y y z', moved: [2n] },
  { owners: 'x lost x lost', moved: [1n, 3n] },
  { owners: 'x y', moved: [] },
])('a new instance gets spare or lost virtual members: $owners', ({ owners, moved }) => {
  const virtual = owners.split(' ').map((owner, i) => member(owner, BigInt(i)));
  expect(chooseMoves(virtual, ({ name }) => name, urls('new', 0, 1, 2))).toMatchObject(
    moved.map((id, i) => ({ id, peerUrls: urls('new', i) })),
  );
});
