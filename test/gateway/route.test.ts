import { expect, test } from 'vitest';
import type { Side } from '../../src/base/model/side.ts';
import { type ClusterView, otherSide } from '../../src/clusters/primary/decide.ts';
import type { ForwarderStats } from '../../src/gateway/forwarding/forwarder.ts';
import { chooseCluster } from '../../src/gateway/identify.ts';
import { bySide, NO_MEMORY } from '../../src/gateway/memory.ts';
import { decideRoute } from '../../src/gateway/route.ts';
import {
  buildStatus,
  formatGatewayStatus,
  formatGatewaySummary,
} from '../../src/gateway/status.ts';
import { A, at, B, C, follows, names } from '../clusters/primary/views.ts';
import { seededRandom } from '../kit/load.ts';

type Reading = ClusterView | undefined;
/** The outcome is the cluster that is served, then the fate of each cluster's connections. */
type Step = readonly [source: Reading, destination: Reading, outcome: string];

const SILENT = undefined;
const D = 0xdn;
const SOURCE = 'source keep close';
const DESTINATION = 'destination close keep';
const AWAITS_SOURCE = 'none keep close';
const AWAITS_DESTINATION = 'none close keep';
const standby = at(B, follows(A));
const promoted = at(B, names(B, A, 5));
const adopting = at(A, { ...follows(B), isAssumed: true });
const REPLICATING: Step = [at(A), standby, SOURCE];
const FAILED_OVER: Step = [at(A), promoted, DESTINATION];

const LEFT = 'p/left/';
const RIGHT = 'p/right/';

/** The view of a cluster that has the given facts under each checkpoint prefix. */
function withPairs(id: bigint, pairs: Record<string, Parameters<typeof at>[1][]>): ClusterView {
  const entries = Object.entries(pairs).map(([prefix, facts]) => {
    const { records, unreadable, follows } = at(id, ...facts);
    return [prefix, { records, unreadable, follows }] as const;
  });
  return { ...at(id, ...Object.values(pairs).flat()), pairs: new Map(entries) };
}

const bothFollow = withPairs(B, { [LEFT]: [follows(A)], [RIGHT]: [follows(A)] });
const leftPromoted = withPairs(B, { [LEFT]: [names(B, A, 5)], [RIGHT]: [follows(A)] });

const STORIES: Readonly<Record<string, readonly Step[]>> = {
  'a new gateway serves the source alone': [[at(A), SILENT, SOURCE]],
  'a new gateway serves a promoted destination alone': [[SILENT, promoted, DESTINATION]],
  'a new gateway does not serve a standby alone': [[at(A, follows(B)), SILENT, 'none drain close']],
  'a destination is not served before its promotion has ended': [
    [SILENT, standby, AWAITS_SOURCE],
    [SILENT, at(B, follows(A, 'rehearsing')), AWAITS_SOURCE],
    [SILENT, at(B), AWAITS_SOURCE],
    [SILENT, at(B, names(B, A, 5), follows(A, 'promoting')), AWAITS_SOURCE],
  ],
  'neither silence nor a restore leads back': [
    FAILED_OVER,
    [at(A), SILENT, AWAITS_DESTINATION],
    [at(A, names(A, B, 4)), at(B), DESTINATION],
    [at(A, follows(B)), standby, 'none close drain'],
  ],
  'an undo leads back': [FAILED_OVER, [at(A), at(B, follows(A), names(A, B, 6)), SOURCE]],
  'a switchover drains, also for a reader that is denied Status': [
    [adopting, standby, SOURCE],
    [adopting, SILENT, 'none drain close'],
    [adopting, at(B, names(B, A, 5, { cause: 'switchover' })), 'destination drain keep'],
  ],
  'a closed record serves neither cluster until it is confirmed': [
    [at(A), at(B, names(B, A, 4, { isOpen: false })), 'none close close'],
    [at(A), SILENT, 'none close close'],
    FAILED_OVER,
  ],
  'a conflict moves no client, also once one side falls silent': [
    REPLICATING,
    [at(A, names(A, B, 5)), promoted, SOURCE],
    [SILENT, promoted, AWAITS_SOURCE],
    [SILENT, at(B, names(B, A, 6)), DESTINATION],
  ],
  'a new gateway serves no side of a conflict': [
    [at(A), { ...at(B), unreadable: [names(A, B, 1)] }, AWAITS_SOURCE],
    [at(A), SILENT, AWAITS_SOURCE],
    REPLICATING,
  ],
  "a rehearsal that deletes its mark does not make a reversed pair's standby the primary": [
    [at(A, follows(B, 'rehearsing')), SILENT, 'none close close'],
    [at(A), SILENT, 'none close close'],
    [at(A, names(A, B, 6)), SILENT, SOURCE],
  ],
  "a stranger at the source's address gets no clients, and stops no failover": [
    REPLICATING,
    [at(C), standby, AWAITS_SOURCE],
    [at(C), promoted, DESTINATION],
    [promoted, promoted, DESTINATION],
  ],
  'a source with a new ID is served once it is replicated': [
    REPLICATING,
    [at(C), at(B, follows(C)), SOURCE],
  ],
  'a primary with a new ID is served once it is confirmed': [
    FAILED_OVER,
    [at(A), at(C, names(B, A, 5)), AWAITS_DESTINATION],
    [at(A), at(C, follows(A)), AWAITS_DESTINATION],
    [SILENT, at(C, names(B, A, 5), names(C, A, 6)), DESTINATION],
  ],
  'a rebuilt standby changes nothing, and can be promoted': [
    FAILED_OVER,
    [at(C), promoted, DESTINATION],
    [at(C, follows(B)), promoted, DESTINATION],
    [at(C, names(C, B, 6)), SILENT, SOURCE],
  ],
  "another pair's memory directs no client": [
    FAILED_OVER,
    [at(C), at(D, follows(C)), AWAITS_DESTINATION],
  ],
  "a chain's record is dropped once both clusters are known": [
    [SILENT, at(B, follows(A), names(B, C, 9)), 'none close drain'],
    [at(A), at(B, follows(A), names(B, C, 9)), SOURCE],
  ],
  'clusters with equal IDs are told apart': [
    [at(A), at(A, follows(A)), SOURCE],
    [at(A), at(A, names(A, A, 5)), DESTINATION],
    [at(A, follows(A), names(A, A, 5)), SILENT, AWAITS_DESTINATION],
    [at(A, names(A, A, 6)), at(A, names(A, A, 5)), SOURCE],
  ],
  'clients move only when every pair has been promoted': [
    [at(A), bothFollow, SOURCE],
    [at(A), leftPromoted, SOURCE],
    [SILENT, leftPromoted, AWAITS_SOURCE],
    [SILENT, withPairs(B, { [LEFT]: [names(B, A, 5)], [RIGHT]: [names(B, A, 5)] }), DESTINATION],
  ],
  'a new gateway serves no side of pairs that disagree': [[at(A), leftPromoted, AWAITS_SOURCE]],
  'a confirmation settles a disagreement of pairs': [
    [at(A), bothFollow, SOURCE],
    [
      SILENT,
      withPairs(B, { [LEFT]: [names(B, A, 6, { cause: 'confirmation' })], [RIGHT]: [follows(A)] }),
      DESTINATION,
    ],
  ],
  "a copier's checkpoint does not make the primary a standby": [
    [at(A, { ...follows(C), isPartial: true }), SILENT, SOURCE],
    [at(A, { ...follows(C), isPartial: true }), standby, SOURCE],
  ],
  'a standby behind both lists is not served': [
    [standby, standby, 'none drain close'],
    REPLICATING,
  ],
};

test.each(Object.entries(STORIES))('%s', (_, steps) => {
  let memory = NO_MEMORY;
  for (const [index, [source, destination, outcome]] of steps.entries()) {
    // The loop repeats its decision on the same readings.
    for (const round of [1, 2]) {
      const route = decideRoute(memory, { source, destination });
      const found = [route.serving ?? 'none', ...Object.values(route.connections)].join(' ');
      expect(found, `step ${index}, round ${round}`).toBe(outcome);
      if (route.serving === undefined) expect(route.problems).not.toEqual([]);
      memory = route.memory;
    }
  }
});

test('with a ZooKeeper source, clients wait for the promotion', () => {
  const zookeeper = { hasSource: false };
  const before = decideRoute(NO_MEMORY, { source: SILENT, destination: standby }, zookeeper);
  expect(before.problems).toEqual([expect.stringContaining('ZooKeeper')]);
  const after = decideRoute(before.memory, { source: SILENT, destination: promoted }, zookeeper);
  expect(after).toMatchObject({ serving: 'destination', problems: [] });
});

test.each([
  ['the last known primary', [[at(A), standby]], 'source'],
  ['a promoted cluster', [[at(A), promoted]], 'destination'],
  ['nothing, if no primary was ever known', [], undefined],
  [
    'nothing, if the primary has since become a standby',
    [
      [at(A), standby],
      [at(A, follows(B)), SILENT],
    ],
    undefined,
  ],
] as const)('a gateway that can read neither cluster serves %s', (_, past, serving) => {
  let memory = NO_MEMORY;
  for (const [source, destination] of past)
    ({ memory } = decideRoute(memory, { source, destination }));
  for (const _round of [1, 2]) {
    const route = decideRoute(
      memory,
      bySide(() => SILENT),
      { isReachable: bySide(() => true) },
    );
    expect(route.serving).toBe(serving);
    memory = route.memory;
  }
});

test.each([
  ['replicate', standby, []],
  ['have a record', promoted, []],
  ['are unrelated', at(B), [expect.stringContaining('would not see a failover')]],
  ['belong to different pairs', at(B, follows(C)), [expect.stringContaining('would not see')]],
  ['have pairs that disagree', leftPromoted, [expect.stringMatching(/right.*left/)]],
])('clusters that %s get the right warning', (_, destination, problems) => {
  const { memory } = decideRoute(NO_MEMORY, { source: at(A), destination: SILENT });
  expect(decideRoute(memory, { source: at(A), destination }).problems).toEqual(problems);
});

test('a mixed list is resolved only by what is known', () => {
  expect(chooseCluster([C, A, A], NO_MEMORY, 'source')).toBeUndefined();
  expect(chooseCluster([C, A], { ids: { source: A, destination: B } }, 'source')).toBe(A);
  expect(chooseCluster([B, A], { ids: { source: undefined, destination: B } }, 'source')).toBe(A);
});

test.each([
  ['different', B],
  ['equal', A],
])('random lives of a pair with %s IDs follow the highest epoch that was seen', (_, second) => {
  const ids = { source: A, destination: second };
  for (let seed = 1; seed <= 100; seed += 1) {
    const random = seededRandom(seed);
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
    const views = { source: at(A), destination: at(second, follows(A)) };
    const backups = bySide(side => [views[side]]);
    const primaryOfEpoch: Side[] = ['source'];
    let { memory } = decideRoute(NO_MEMORY, views);
    let highest = 0;
    for (let step = 0; step < 40; step += 1) {
      const primary = primaryOfEpoch.at(-1)!;
      const other = otherSide(primary);
      const events = {
        promote: () =>
          at(ids[other], names(ids[other], ids[primary], primaryOfEpoch.push(other) - 1)),
        follow: () => at(ids[other], follows(ids[primary])),
        restore: () => pick(backups[other]),
        wait: () => views[other],
      };
      views[other] = pick(Object.values(events))();
      backups[other].push(views[other]);
      const readings = bySide(side => pick([views[side], views[side], SILENT, at(C)]));
      const records = Object.values(readings).flatMap(view => view?.records ?? []);
      highest = Math.max(highest, ...records.map(({ epoch }) => epoch));
      const known = primaryOfEpoch[highest]!;
      const isUsable = readings[known] === views[known] && views[known].follows.length === 0;
      const route = decideRoute(memory, readings);
      expect(route.serving, `seed ${seed}, step ${step}`).toBe(isUsable ? known : undefined);
      memory = route.memory;
    }
  }
});

test('suspects swapped endpoints only if the source follows the destination', () => {
  const problemWith = (destination: Reading) =>
    decideRoute(NO_MEMORY, { source: standby, destination }).problems[0];
  expect(problemWith(at(A))).toContain('swapped');
  expect(problemWith(SILENT)).not.toContain('swapped');
});

test('the lack of a leader is called normal only at the standby', () => {
  const error = 'DEST_UNREACHABLE: Cluster/MemberList: etcdserver: no leader';
  const status = buildStatus({
    listenAddr: 'localhost:1',
    route: decideRoute(NO_MEMORY, { source: SILENT, destination: SILENT }),
    members: bySide(url => [{ url, error, healthy: false, in_use: false, discovered: false }]),
    stats: { open: 0, limit: 1 } as ForwarderStats,
    rejections: bySide(() => undefined),
    faults: [],
    problems: [],
  });
  expect(status.gateway.problems.filter(text => text.includes('normal'))).toEqual([
    expect.stringContaining('the standby (destination) has no leader'),
  ]);
  expect(formatGatewayStatus(status, {})).not.toContain('UNREACHABLE');
});

test.each([
  ['healthy', at(A), standby, undefined],
  [
    'down',
    SILENT,
    SILENT,
    `SOURCE_UNREACHABLE: ${'connect ECONNREFUSED 10.0.0.1:2379; '.repeat(4)}`,
  ],
])(
  'the status fits one screen when the clusters are %s',
  async (name, source, destination, error) => {
    const health = { error, healthy: error === undefined, in_use: true, discovered: false };
    const status = buildStatus({
      listenAddr: '127.0.0.1:23790',
      route: decideRoute(NO_MEMORY, { source, destination }),
      members: bySide(side =>
        [0, 1, 2].map(at => ({ url: `https://${side}-${at}.example.com:2379`, ...health })),
      ),
      stats: { open: 3, waiting: 0, limit: 1_000, rejected: 0, expired: 0 } as ForwarderStats,
      rejections: bySide(() => undefined),
      faults: [],
      problems: [],
    });
    const text = formatGatewaySummary(status, { columns: 80 });
    expect(text).toMatch(/^(.{0,79}(\n|$)){1,23}$/);
    await expect(`${text}\n`).toMatchFileSnapshot(
      `../../testdata/status/summary/gateway-${name}.txt`,
    );
  },
);

test('a gateway that cannot tell the primary says so, instead of blaming a silent source', () => {
  const memory = { ...NO_MEMORY, conflict: { text: 'its state was damaged', epoch: 9 } };
  const { problems } = decideRoute(memory, { source: SILENT, destination: promoted });
  expect(problems).toEqual([expect.stringMatching(/damaged.*--confirm-primary/)]);
});
