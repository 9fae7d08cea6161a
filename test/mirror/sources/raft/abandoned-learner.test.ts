import { expect, test } from 'vitest';
import type { Member } from '../../../../src/base/model/changes.ts';
import { successorOf } from '../../../../src/base/util/successor-id.ts';
import { MemberMetrics } from '../../../../src/etcd/client/member-metrics.ts';
import { planLearner } from '../../../../src/learner/membership/learner-plan.ts';
import {
  findReplaceable,
  isInUse,
  requirePlainUrls,
} from '../../../../src/mirror/sources/raft/ha/abandoned-learner.ts';

const OWN = ['http://own'];
const RECORD = {
  instanceId: 'a',
  memberId: 3n,
  peerUrls: ['http://a'],
  handOver: undefined,
  fruitless: 0,
};
const LEARNER: Member = {
  id: 3n,
  name: '',
  peerUrls: RECORD.peerUrls,
  clientUrls: [],
  isLearner: true,
};

test.each<[string, boolean, Partial<Member>]>([
  ['the recorded learner', true, {}],
  ['its own unrecorded successor', true, { id: successorOf(3n), peerUrls: OWN }],
  ["another instance's successor", false, { id: successorOf(3n) }],
  ['the learner of a later election', false, { id: 4n }],
  ['a voter', false, { isLearner: false }],
  ['an etcd server', false, { clientUrls: ['http://client'] }],
  ['a learner at an unknown URL', false, { peerUrls: ['http://other'] }],
])('whether an unelected instance may take over %s: %s', (_, expected, change) => {
  expect(findReplaceable([{ ...LEARNER, ...change }], RECORD, OWN) !== undefined).toBe(expected);
});

test('an elected instance removes a successor at an unknown URL, but no other learner', () => {
  const successor = successorOf(successorOf(3n));
  const members = [successor, successorOf(4n)].map(id => ({
    ...LEARNER,
    id,
    peerUrls: [`http://n${id}`],
  }));
  const own = { instanceId: 'a', peerUrls: OWN, hasEntry: () => true, lostLearnerId: undefined };
  expect(planLearner({ ...own, record: RECORD, members }).remove).toEqual([successor]);
});

test('only URLs that etcd can parse are proposed', () => {
  expect(() => requirePlainUrls(['https://a-0.b:2390', 'http://[fd00::1]:80'])).not.toThrow();
  for (const url of ['http://a?b:1', 'http://%61:1', 'http://[:::]:1', 'http://a'])
    expect(() => requirePlainUrls([url])).toThrow('plain host and port');
});

test("the leader's traffic shows whether a learner is in use, and otherwise its connections", () => {
  const page = ({ id = 1, leader = 1, bytes = 50, connected = 1 }) => [
    new MemberMetrics(
      [
        `etcd_server_id{server_id="${id}"} 1`,
        `etcd_server_is_leader ${leader}`,
        `etcd_network_peer_received_bytes_total{From="3"} ${bytes}`,
        `etcd_network_active_peers{Local="${id}",Remote="3"} ${connected}`,
      ].join('\n'),
    ),
  ];
  expect(isInUse(3n, page({}), page({}))).toBe(false);
  expect(isInUse(3n, page({}), page({ bytes: 90, connected: 0 }))).toBe(true);
  expect(isInUse(3n, page({}), page({ id: 2 }))).toBe(true);
  expect(isInUse(3n, page({}), page({ leader: 0 }))).toBe(true);
  expect(isInUse(3n, page({}), page({ leader: 0, connected: 0 }))).toBe(false);
});
