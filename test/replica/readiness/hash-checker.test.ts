import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import {
  HashChecker,
  type HashCheckerOptions,
  type HashedCluster,
} from '../../../src/replica/readiness/hash-checker.ts';
import type { PeerHttp } from '../../../src/transport/peer-http.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

/** The members' IDs are their positions, starting at 0. */
function clusterOf(
  ...states: { hash: number; revision: number; compacted?: number }[]
): HashedCluster {
  const members = states.map((_, i) => ({
    id: BigInt(i),
    name: `m${i}`,
    peerUrls: [`http://127.0.0.1:${2380 + i}`],
    clientUrls: [],
    isLearner: false,
  }));
  const get = async (url: string | URL) => {
    const { hash, revision, compacted } = states[Number(new URL(url).port) - 2380] ?? {};
    return {
      status: 200,
      body: Buffer.from(
        JSON.stringify({ hash, compact_revision: compacted, header: { revision } }),
      ),
    };
  };
  const urlOf = async ({ peerUrls }: { peerUrls: string[] }) => peerUrls[0];
  return { clusterId: 1n, http: { get, urlOf } as unknown as PeerHttp, members: () => members };
}

function checkerOf(options: Partial<HashCheckerOptions>): HashChecker {
  return new HashChecker({
    source: clusterOf(),
    standby: clusterOf(),
    isFollowing: () => true,
    awaitApplied: async () => undefined,
    databaseBytes: () => 0,
    intervalSeconds: 0,
    compareKeys: async () => undefined,
    logger: pino({ enabled: false }),
    onDiverged: vi.fn(),
    signal: new AbortController().signal,
    ...options,
  });
}

test('the scheduled check asks the primary for no hash, and leaves out a member that is not seeded yet', async () => {
  const stop = new AbortController();
  const onDiverged = vi.fn(() => stop.abort());
  const source = clusterOf({ hash: 1, revision: 5 });
  const get = vi.spyOn(source.http, 'get');
  const checker = checkerOf({
    source,
    compareKeys: async members => (members.some(({ id }) => id !== 0n) ? 'differs' : undefined),
    standby: clusterOf({ hash: 1, revision: 5 }, { hash: 2, revision: 9 }),
    isFollowing: member => member === 0n,
    intervalSeconds: 0.001,
    onDiverged,
    signal: stop.signal,
  });
  expect(await checker.highestRevision()).toBe(9);
  const running = checker.run();
  await until(() => checker.successes.count > 0 || stop.signal.aborted, 'a comparison');
  stop.abort();
  await running;
  expect(onDiverged).not.toHaveBeenCalled();
  expect(get).not.toHaveBeenCalled();
});

test("a disagreement of the source's members stays a problem until all hashes match", async () => {
  const corrupt = { hash: 2, revision: 5 };
  const standby = clusterOf({ hash: 1, revision: 5 });
  const checker = checkerOf({ source: clusterOf(corrupt, { hash: 1, revision: 5 }), standby });
  const ready = async () => undefined;
  const compare = () =>
    checker.findDifference(standby.members(), { beforeSource: ready, beforeStandby: ready });
  expect(await compare()).toBeUndefined();
  expect(checker.dispute?.code).toBe('STANDBY_SOURCE_DIVIDED');
  corrupt.hash = 1;
  await compare();
  expect(checker.dispute).toBeUndefined();
});

test("a disagreement of the source's members ends when the dissenter is replaced", async () => {
  const standby = clusterOf({ hash: 1, revision: 5 });
  const source = clusterOf({ hash: 2, revision: 5 }, { hash: 1, revision: 5 });
  let members = source.members();
  const checker = checkerOf({ source: { ...source, members: () => members }, standby });
  const ready = async () => undefined;
  await checker.findDifference(standby.members(), { beforeSource: ready, beforeStandby: ready });
  expect(checker.dispute).toBeDefined();
  members = members.slice(1);
  expect(checker.dispute).toBeUndefined();
});

test('a primary that keeps no hashes is made to compute only one, and the keys are read instead', async () => {
  useFakeClock();
  const stop = new AbortController();
  const state = { hash: 1, revision: 99, compacted: 0 };
  const source = clusterOf(state);
  const computed: number[] = [];
  const { get } = source.http;
  vi.spyOn(source.http, 'get').mockImplementation((url, headers, body) => {
    if (body && JSON.parse(String(body)).revision === state.compacted)
      computed.push(state.compacted);
    return get(url, headers, body);
  });
  const compareKeys = vi.fn(async () => undefined);
  const standby = clusterOf({ hash: 1, revision: 99 });
  const checker = checkerOf({ source, standby, compareKeys, signal: stop.signal });
  const running = checker.run();
  for (const revision of [10, 20, 30, 40]) {
    state.compacted = revision;
    checker.compacted(revision, revision);
    await vi.advanceTimersByTimeAsync(300_000);
  }
  stop.abort();
  await running;
  expect(computed).toEqual([10]);
  expect(compareKeys).toHaveBeenCalled();
});

test.each([
  [1, 'yes'],
  [2, 'no'],
])('the standby is hashed once before a reseeding (hash %i)', async (hash, expected) => {
  const standby = clusterOf({ hash: 7, revision: 5 }, { hash, revision: 9 });
  const get = vi.spyOn(standby.http, 'get');
  const checker = checkerOf({ source: clusterOf({ hash: 1, revision: 12 }), standby });
  const answer = await checker.compareAt(await checker.highestRevision());
  expect([answer.is, get.mock.calls.length]).toEqual([expected, 2]);
});

test.each([
  [1, undefined],
  [2, "the members' hashes differ at revision 9: m0 has 1, m1 has 2"],
])('members are compared at one revision, without the source (hash %i)', async (hash, expected) => {
  const standby = clusterOf({ hash: 1, revision: 5 }, { hash, revision: 9 });
  const get = vi.spyOn(standby.http, 'get');
  const checker = checkerOf({
    standby,
  });
  expect(await checker.findDisagreement(standby.members(), async () => undefined)).toBe(expected);
  expect(String(get.mock.lastCall?.[2])).toBe('{"revision":9}');
});

test('the members of a large cluster are not asked for a hash while they may be compacting', async () => {
  useFakeClock();
  const stop = new AbortController();
  const standby = clusterOf({ hash: 1, revision: 9 });
  const get = vi.spyOn(standby.http, 'get');
  const asked = () => get.mock.calls.map(([, , body]) => JSON.parse(String(body)).revision);
  const checker = checkerOf({
    source: clusterOf({ hash: 1, revision: 9 }),
    standby,
    databaseBytes: () => 1e9,
    signal: stop.signal,
  });
  const running = checker.run();
  checker.compacted(1, 5);
  await vi.advanceTimersByTimeAsync(300_000);
  expect(asked()).toEqual([]);
  checker.compacted(2, 8);
  await vi.advanceTimersByTimeAsync(300_000);
  expect(asked()).toEqual([5]);
  await vi.advanceTimersByTimeAsync(300_000);
  expect(asked()).toEqual([5, 8]);
  stop.abort();
  await running;
});

test('a member that is still loading a snapshot is not asked for a hash', async () => {
  useFakeClock();
  const stop = new AbortController();
  const standby = clusterOf({ hash: 1, revision: 9 });
  const get = vi.spyOn(standby.http, 'get');
  const awaitApplied = vi.fn(async () => undefined);
  const checker = checkerOf({
    source: clusterOf({ hash: 1, revision: 9 }),
    standby,
    awaitApplied,
    databaseBytes: () => undefined,
    signal: stop.signal,
  });
  const running = checker.run();
  checker.compacted(1, 5);
  await vi.advanceTimersByTimeAsync(300_000);
  awaitApplied.mockRejectedValue(new Error('the request timed out'));
  checker.compacted(2, 8);
  await vi.advanceTimersByTimeAsync(300_000);
  expect(awaitApplied).toHaveBeenCalledOnce();
  expect(get).not.toHaveBeenCalled();
  stop.abort();
  await running;
});
