import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import type { RunContext } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import { CONFIRM_MS, StandbyMembers } from '../../../src/replica/observe/standby-members.ts';
import { directedConfig } from '../../../src/replica/records/direction.ts';
import {
  currentEndpoints,
  currentPeerUrls,
  knownClustersFile,
} from '../../../src/replica/records/known-clusters.ts';
import type { PlannedCluster } from '../../../src/replica/records/switchover-record.ts';
import { findOtherPair } from '../../../src/replica/switchover/same-pair.ts';
import { requireSameClusters } from '../../../src/server/same-clusters.ts';
import type { PeerHttp } from '../../../src/transport/peer-http.ts';
import { useFakeClock } from '../../kit/clock.ts';

const server = (id: number): Member => ({
  id: BigInt(id),
  name: `m${id}`,
  peerUrls: [`http://m${id}:2380`],
  clientUrls: [`http://m${id}:2379`],
  isLearner: false,
});
const unpublished = (id: number): Member => ({ ...server(id), clientUrls: [] });
const virtual = (i: number): Member => ({
  ...unpublished(100 + i),
  peerUrls: [`http://syncer:${2480 + i}`],
});
const planned = (id: number): PlannedCluster => ({
  clusterId: BigInt(id),
  real: [server(id)],
  virtual: [virtual(0), virtual(1)],
  learner: unpublished(99),
});
const switched = (from: number, to: number) => ({
  count: 1,
  last: { source: planned(from), standby: planned(to), termLimit: 0 },
});
const known = (id: number) => ({ clusterId: BigInt(id), members: [server(id)], retiredUrls: [] });

function temporaryConfig() {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-members-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  return loadConfig({ dataDir }, {});
}

test('members.json in format 1 stays readable', async () => {
  const file = knownClustersFile(temporaryConfig().dataDir);
  writeFileSync(
    file.path,
    '{"format":1,"standby":{"clusterId":"a","retiredUrls":[],"members":[{"id":"a","name":"m10","peerUrls":["http://m10:2380"],"clientUrls":["http://m10:2379"],"isLearner":false}]}}',
  );
  expect(await file.read()).toEqual({ standby: known(10) });
});

test.each([
  ['a replaced member', 'peerUrls', 'http://m1:2380', 'http://m2:2380,http://m3:2380'],
  ['a cluster that has grown', 'peerUrls', 'http://m2:2380', 'http://m2:2380,http://m3:2380'],
  ['a new standby', 'peerUrls', 'http://m2:2380,http://m9:2380', 'http://m2:2380,http://m9:2380'],
  ['a replaced endpoint', 'clientUrls', 'm1:2379', 'm1:2379,http://m2:2379,http://m3:2379'],
  ['a chosen endpoint', 'clientUrls', 'm2:2379', 'm2:2379'],
  ['a load balancer', 'clientUrls', 'http://lb:2379', 'http://lb:2379'],
  ['an endpoint that had TLS', 'clientUrls', 'https://m1:2379', 'https://m1:2379'],
] as const)('the current addresses for %s', (_, kind, configured, expected) => {
  const members = [
    server(2),
    { ...server(3), clientUrls: ['http://127.0.0.1:2379', 'http://m3:2379'] },
  ];
  const retiredUrls = ['http://m1:2380', 'm1:2379', 'https://m1:2379'];
  const [urls, source] = [configured.split(','), { clusterId: 1n, members, retiredUrls }];
  const current =
    kind === 'peerUrls'
      ? currentPeerUrls(urls, source)
      : currentEndpoints(urls, { source }, 'source');
  expect(current.join()).toBe(expected);
});

test('an address that both clusters begin to advertise does not replace their endpoints', () => {
  const behindBalancer = (id: number) => ({
    clusterId: BigInt(id),
    members: [{ ...server(id), clientUrls: ['http://lb:2379'] }],
    retiredUrls: [`m${id}:2379`],
  });
  const clusters = { source: behindBalancer(1), standby: behindBalancer(2) };
  expect(currentEndpoints(['m1:2379'], clusters, 'source')).toEqual(['m1:2379']);
  expect(currentEndpoints(['m2:2379'], clusters, 'standby')).toEqual(['m2:2379']);
});

test('the way back has a virtual member for each listener, and every peer URL of the standby', () => {
  const at = (host: string) => [2480, 2481, 2482].map(port => `http://${host}:${port}`);
  const peerUrls = ['http://private:2380', 'http://m1:2380'];
  const source = { ...known(1), members: [{ ...server(1), peerUrls }] };
  const reverse = (flags = {}) => {
    const config = loadConfig(
      { mode: 'replica', standbyListenPeerUrls: at('0.0.0.0').join(), ...flags },
      {},
    );
    return directedConfig(config, switched(1, 2), () => ({ source }));
  };
  expect(reverse()).toMatchObject({
    switchoverAdvertisePeerUrls: at('syncer'),
    standbyPeers: peerUrls,
  });
  const moved = reverse({ standbyAdvertisePeerUrls: at('moved').join() });
  expect(moved.switchoverAdvertisePeerUrls).toEqual(at('moved'));
});

test('a copy of a reversed configuration is still reversed', () => {
  const config = loadConfig({ mode: 'replica', sourceEndpoints: 'http://a:2379' }, {});
  const copy = { ...directedConfig(config, switched(1, 2), () => ({})) };
  expect(copy.reversedEndpoints).toEqual(config.sourceEndpoints);
});

describe("another instance's", () => {
  const own = {
    record: { count: 0 },
    known: { source: known(1), standby: known(2) },
    configuredUrls: () => ['http://m1:2379', 'http://m2:2380'],
  };

  test.each([
    [1, 2, true],
    [1, 3, false],
    [3, 2, false],
  ])('record and feed for clusters %i and %i are accepted: %s', async (from, to, isOwn) => {
    const message = { record: switched(from, to), clusters: {} };
    expect(findOtherPair(own, message) === undefined).toBe(isOwn);
    expect(findOtherPair({ ...own, known: {} }, message) === undefined).toBe(isOwn);
    const call = async () => ({
      source: { cluster_id: `${from}` },
      destination: { cluster_id: `${to}` },
    });
    const code = await requireSameClusters(
      { url: '', call },
      { source: 1n, destination: 2n },
      new AbortController().signal,
    ).catch(error => error.code);
    expect(code).toBe(isOwn ? undefined : 'INSTANCE_OTHER_CLUSTERS');
  });

  test('record may name a standby that has been created again, but no other source', () => {
    const clusters = { source: { id: 1n, peerUrls: [] }, standby: { id: 2n, peerUrls: [] } };
    expect(findOtherPair(own, { record: switched(3, 2), clusters })).toBeUndefined();
    expect(findOtherPair(own, { record: switched(1, 3), clusters })).toContain('cluster 3, not 2');
  });

  test.each([
    [2n, 'http://m1:2380', true],
    [2n, 'http://m3:2380', false],
    [4n, 'http://m1:2380', false],
  ])('new source ID, with standby %i and peer URL %s, is accepted: %s', (id, url, isOwn) => {
    const standby = { id, peerUrls: ['http://m2:2380'] };
    const clusters = { source: { id: 3n, peerUrls: [url] }, standby };
    expect(findOtherPair(own, { clusters }) === undefined).toBe(isOwn);
  });
});

test('erased client URLs are restored from any list that has them, and otherwise reported', async () => {
  useFakeClock();
  const virtuals = [virtual(0), virtual(1), virtual(2)] as const;
  const get = async (url: string) => {
    const real = [url.includes('m2') ? server(1) : unpublished(1), unpublished(2)];
    const list = [...real, ...virtuals].map(({ id, name, peerUrls, clientUrls }) => ({
      id: Number(id),
      name,
      peerURLs: peerUrls,
      clientURLs: clientUrls,
    }));
    return { status: 200, clusterId: '2', body: Buffer.from(JSON.stringify(list)) };
  };
  const context = {
    config: temporaryConfig(),
    logger: pino({ enabled: false }),
    errors: { report: vi.fn() },
  };
  const injected: unknown[] = [];
  const members = new StandbyMembers(context as unknown as RunContext, {
    http: { get, urlOf: async ({ peerUrls }: Member) => peerUrls[0] } as unknown as PeerHttp,
    cluster: { clusterId: 2n, real: [unpublished(1), unpublished(2)], virtual: virtuals },
    source: 1n,
    isFollowing: () => true,
    isConnected: () => true,
    probedCommit: () => 0,
    lastChangeIndex: () => 0,
    servesReads: () => true,
    hasEndedReplication: () => false,
    onChanged: () => injected.push('changed'),
    onReplaced: next => injected.push(next),
    removeLearner: id => injected.push(id),
    onPromoting: () => expect.unreachable(),
    inject: data => injected.push(decodePayload(data, { v2Requests: false })),
  });
  expect(await members.forSnapshot()).toContainEqual(server(1));
  await members.poll();
  expect([...injected, ...members.problems]).toEqual([]);
  vi.advanceTimersByTime(CONFIRM_MS);
  await members.poll();
  expect(injected).toMatchObject([{ request: { memberId: 1n, clientUrls: ['http://m1:2379'] } }]);
  expect(members.problems).toMatchObject([
    { code: 'STANDBY_CLIENT_URLS', text: expect.stringContaining('m2') },
  ]);
});
