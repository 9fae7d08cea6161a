// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { header } from '../kit/http-record.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { addLearnerWithRetry, Follower, peersOf } from './follower.ts';
import { type ClusterFacts, FORBIDDEN } from './forbidden.ts';
import { type MemberState, type Sent, statesOf, Wiretap } from './wiretap.ts';

const releases = await releasesForLongSuites();
/** Several of etcd's election timeouts (1 s). */
const ELECTIONS_MS = 3_500;

/**
 * Runs one learner between recording proxies through puts, a leader change, arbitrary requests to
 * its peer port, and a quorum loss that lasts several election timeouts. Each test then checks the
 * recorded traffic against one rule.
 */
describe.each(releases)('a learner in a three-member source (etcd $version)', programs => {
  const { line, version } = programs;
  const isOld = line === '3.4' || line === '3.5';
  const opened: AsyncDisposable[] = [];
  let cluster: EtcdCluster;
  let tap: Wiretap;
  let follower: Follower;
  let sent: Sent;
  let facts: ClusterFacts;
  let quiet: { before: MemberState[]; after: MemberState[] };

  beforeAll(async () => {
    const check = line === '3.7' ? 'corrupt-check-time' : 'experimental-corrupt-check-time';
    cluster = keep(await EtcdCluster.start({ programs, size: 3, flags: [`--${check}=2s`] }));
    tap = keep(await Wiretap.on(cluster));
    await addLearnerWithRetry(cluster, tap.url);
    follower = keep(
      await Follower.start({
        peers: peersOf(cluster),
        listenUrl: tap.listenUrl,
        advertiseUrl: tap.url,
        limits: { snapshotRefusalMs: 10 },
      }),
    );
    const isServed = () =>
      follower.transport.peers().every(peer => peer.servedMessageStream && peer.messageStream);
    await until(isServed, 'streams to and from all members');
    await put('first');
    const states = await statesOf(cluster);
    const next = states.find(({ id, leader }) => id !== leader);
    await moveLeader(BigInt(next?.id ?? 0));
    await put('second');

    const before = await statesOf(cluster);
    await sendArbitraryRequests();
    await put('third');
    // The members send probes, request the version every 4 s and compare hashes every 2 s.
    await sleep(5_000);
    quiet = { before, after: await statesOf(cluster) };

    const running = cluster.members;
    await Promise.all(running.slice(0, 2).map(member => member.stop('SIGKILL')));
    await sleep(ELECTIONS_MS);
    for (const member of running.slice(0, 2)) member.start();
    await cluster.ready();
    await put('fourth');
    const lastIndex = Math.max(...(await statesOf(cluster)).map(({ index }) => index));
    sent = await tap.settled(follower.memberId);
    facts = { learnerId: follower.memberId, version, lastIndex, isPromoted: false };
  });

  afterAll(async () => {
    for (const part of opened.reverse()) await part[Symbol.asyncDispose]();
  });

  function keep<T extends AsyncDisposable>(part: T): T {
    opened.push(part);
    return part;
  }

  async function put(key: string): Promise<void> {
    await until(
      () =>
        cluster.etcdctl(['put', key, 'v']).then(
          () => true,
          () => false,
        ),
      `a put of ${key}`,
    );
    await until(async () => (await follower.count(key)) > 0, `${key} to arrive`);
  }

  async function moveLeader(to: bigint): Promise<void> {
    await cluster.etcdctl(['move-leader', to.toString(16)]);
    await until(
      async () => (await statesOf(cluster)).every(({ leader }) => leader === to.toString()),
      'the new leader',
    );
  }

  /**
   * Requests every path of the peer port with every method, under an unknown ID and under a
   * member's ID.
   */
  async function sendArbitraryRequests(): Promise<void> {
    const { clusterId } = follower;
    const known = BigInt((await statesOf(cluster))[0]?.id ?? 0);
    for (const id of [0xbadn, known]) {
      await using attacker = await FakePeer.start({ id, clusterId });
      attacker.learner = { id: follower.memberId, url: tap.url };
      for (const path of [
        '/raft',
        '/raft/snapshot',
        '/raft/probing',
        '/raft/stream/msgapp/bad',
        '/raft/stream/message/bad',
        '/raft/stream/other/bad',
        '/members',
        '/members/hashkv',
        '/members/promote/1',
        '/version',
        '/downgrade/enabled',
        '/v2/keys',
        '/%00/../raft',
      ]) {
        for (const method of ['GET', 'POST', 'PUT', 'DELETE', 'HEAD', 'OPTIONS']) {
          const body = method === 'POST' || method === 'PUT' ? Buffer.from('nonsense') : undefined;
          for (const cluster of [clusterId.toString(16), 'dead', '']) {
            const headers = { 'X-Etcd-Cluster-ID': cluster, 'X-Server-Version': 'nonsense' };
            await attacker.send(method, path, { headers, ...(body && { body }) });
          }
        }
      }
    }
  }

  const rules: [string, keyof typeof FORBIDDEN][] = [
    ['never responds 410 to a stream GET (the voter would shut down)', 'gone'],
    ['never responds 403 to a POST (the voter would shut down)', 'forbidden'],
    [
      "sends only the source's own N.N.N as X-Server-Version (the voter would panic)",
      'versionHeader',
    ],
    ['sends only 0x00 on a served msgapp stream (the voter would panic)', 'msgapp'],
    ['sends no MsgProp without entries (the leader would panic)', 'proposals'],
    ['sends no MsgProp with an invalid request (permanent damage)', 'proposals'],
    ['sends no MsgProp without an ID (permanent damage)', 'proposals'],
    [
      'proposes no member attributes, and so none for an unknown ID (permanent damage)',
      'proposals',
    ],
    [
      `proposes no ClusterMemberAttrSet (${line === '3.4' ? 'permanent damage' : 'harmless in this version'})`,
      'proposals',
    ],
    [
      `proposes no v2 PUT (${line === '3.7' ? 'permanent damage' : 'harmless in this version'})`,
      'proposals',
    ],
    [
      `acknowledges nothing past the last index (${isOld ? 'the learner would miss entries' : 'the leader would panic'})`,
      'acknowledgements',
    ],
    ['uses only terms that the source sent (the leader would step down)', 'terms'],
    ['never campaigns, with or without a leader', 'campaigns'],
    ["sends no message under another member's ID", 'names'],
    ['serves no KV hash (a wrong one would raise CORRUPT)', 'hashes'],
    ['serves no member list of its own, not even an empty one', 'members'],
    [
      `always answers /version (${isOld ? 'the leader would wait forever' : 'the leader has a timeout'})`,
      'unanswered',
    ],
  ];
  test.each(rules)('%s', (_, row) => {
    expect(FORBIDDEN[row](sent, facts)).toEqual([]);
  });

  test('the recording contains every kind of request and message', () => {
    const count = (path: RegExp) => sent.answers.filter(answer => path.test(answer.path)).length;
    for (const path of [/stream\/msgapp/, /stream\/message/, /probing/, /version/, /hashkv/]) {
      expect(count(path), String(path)).toBeGreaterThan(2);
    }
    expect(sent.msgapp.length).toBeGreaterThan(0);
    expect(sent.requests.filter(({ status }) => status === 200).length).toBeGreaterThanOrEqual(6);
    const names = new Set(sent.messages.map(({ name }) => name));
    expect(names).toContain('MsgAppResp');
    expect(names).toContain('MsgHeartbeatResp');
    expect(sent.termsGiven.size).toBeGreaterThanOrEqual(2);
  });

  test("relays the members' /version response verbatim", async () => {
    const url = cluster.members[0]?.peerUrl ?? '';
    const own = await (await fetch(`${url}/version`)).text();
    const relayed = sent.answers
      .filter(
        ({ path, method, status }) => path === '/version' && method === 'GET' && status === 200,
      )
      .map(({ answer }) => answer?.body.toString());
    // A new cluster has no cluster version yet, and the learner relays that too.
    const undecided = own.replace(/"etcdcluster":"[^"]*"/, '"etcdcluster":"not_decided"');
    expect(new Set(relayed.filter(answer => answer !== undecided))).toEqual(new Set([own]));
  });

  test('identifies itself with the cluster ID and the peer URL that the source has', () => {
    for (const { path, request } of sent.requests) {
      expect(header(request, 'x-etcd-cluster-id'), path).toMatch(/^[1-9a-f][0-9a-f]{0,15}$/);
      expect(header(request, 'x-peerurls')).toBe(tap.url);
      expect(header(request, 'x-min-cluster-version')).toBe('3.0.0');
    }
  });

  test('the source keeps its leader and term despite arbitrary requests to the learner', () => {
    expect(quiet.after.map(({ leader, term }) => ({ leader, term }))).toEqual(
      quiet.before.map(({ leader, term }) => ({ leader, term })),
    );
  });

  test('all members end up running and healthy, with no alarms', async () => {
    expect(cluster.members.map(member => member.isRunning)).toEqual([true, true, true]);
    expect(await cluster.etcdctl(['alarm', 'list'])).toBe('');
    await cluster.etcdctl(['endpoint', 'health']);
    for (const member of cluster.members) expect(member.logTail()).not.toMatch(/panic:/);
    expect(follower.removedBy).toEqual([]);
    expect(await cluster.etcdctl(['member', 'list'])).toContain('true');
  });
});
