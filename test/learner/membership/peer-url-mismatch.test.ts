import { expect, test } from 'vitest';
import { detectPeerUrlMismatch } from '../../../src/learner/membership/peer-url-mismatch.ts';

const DEFAULT = 'http://localhost:2380';

/** A one-member cluster, as reported by an etcd started with default flags. */
function cluster(name: string, clientUrl: string, peerUrl = DEFAULT) {
  const member = { id: 7n, name, peerUrls: [peerUrl], clientUrls: [clientUrl], isLearner: false };
  return { clusterId: 1n, members: [member] };
}

const SOURCE = cluster('source', 'http://10.0.0.1:2379');
const sides = { listed: SOURCE, endpoints: ['http://127.0.0.1:2379'], sourcePeers: [] };

test.each([
  ['a different name', cluster('standby', 'http://10.0.0.1:2379')],
  ['different client URLs', cluster('source', 'http://10.1.0.1:2379')],
])('treats a server at a peer URL as a different server if it has %s', (_, view) => {
  const found = detectPeerUrlMismatch({ ...sides, views: [view] });
  expect(found).toMatchObject({ code: 'PEER_ELSEWHERE' });
  expect(found?.message).toContain('etcdctl member update 7 --peer-urls=http://HOST:2380 ');
});

test('accepts consistent answers: the source itself, one match among several, or a member that just joined', () => {
  const other = cluster('standby', 'http://10.1.0.1:2379');
  const young = { ...SOURCE, members: SOURCE.members.map(member => ({ ...member, name: '' })) };
  for (const views of [[SOURCE], [other, SOURCE], [young]])
    expect(detectPeerUrlMismatch({ ...sides, views })).toBeUndefined();
  const [one] = cluster('two', 'http://10.0.0.2:2379', 'http://10.0.0.2:2380').members;
  const two = {
    ...SOURCE,
    members: [...SOURCE.members, { ...one, id: 8n } as (typeof SOURCE.members)[0]],
  };
  const remote = { ...sides, endpoints: ['10.0.0.1:2379'] };
  expect(detectPeerUrlMismatch({ ...remote, listed: two, views: [two] })).toBeUndefined();
});

test('tells two default clusters apart by address: a loopback peer URL is local, unless it is configured as a tunnel', () => {
  const both = cluster('default', 'http://localhost:2379');
  const remote = { listed: both, views: [both], endpoints: ['10.0.0.1:2379'], sourcePeers: [] };
  expect(detectPeerUrlMismatch(remote)).toMatchObject({ code: 'PEER_ELSEWHERE' });
  expect(detectPeerUrlMismatch({ ...remote, sourcePeers: [DEFAULT] })).toBeUndefined();
  expect(detectPeerUrlMismatch({ ...remote, endpoints: ['localhost:2379'] })).toBeUndefined();
});
