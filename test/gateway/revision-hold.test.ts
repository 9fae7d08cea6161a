import { expect, test } from 'vitest';
import type { Side } from '../../src/base/model/side.ts';
import type { ClusterView } from '../../src/clusters/primary/decide.ts';
import { bySide, type Memory, NO_MEMORY } from '../../src/gateway/memory.ts';
import { decideRoute } from '../../src/gateway/route.ts';
import { A, at, B, C, follows, names } from '../clusters/primary/views.ts';

type Reading = ClusterView | undefined;
type Step = readonly [source: Reading, destination: Reading, serving: Side | 'held' | 'none'];

const SILENT = undefined;
const FAILOVER = names(B, A, 5, { isFailover: true });

function rev(revision: number, ...view: Parameters<typeof at>): ClusterView {
  return { ...at(...view), revision };
}

const STANDBY = rev(10, B, follows(A));
const REPLICATING: Step = [rev(2_504, A), STANDBY, 'source'];
const HELD: Step = [SILENT, rev(1_011, B, FAILOVER), 'held'];
const MOVED: Step = [SILENT, rev(9_000, B, FAILOVER), 'destination'];

const STORIES: Readonly<Record<string, readonly Step[]>> = {
  'a failover that reaches the last revision is not held': [
    REPLICATING,
    [SILENT, rev(2_504, B, FAILOVER), 'destination'],
  ],
  'a confirmation releases the clients': [
    REPLICATING,
    HELD,
    [SILENT, rev(1_012, B, names(B, A, 6, { cause: 'confirmation' })), 'destination'],
  ],
  'the hold outlasts silence, and ends when the new primary has passed the revision': [
    REPLICATING,
    HELD,
    [SILENT, SILENT, 'held'],
    [rev(50_000, A), rev(2_000, B, FAILOVER), 'held'],
    [rev(50_000, A), rev(2_600, B, FAILOVER), 'destination'],
  ],
  'an undo releases the clients to the old primary': [
    REPLICATING,
    HELD,
    [rev(2_504, A), rev(1_020, B, follows(A), names(A, B, 6, { cause: 'undo' })), 'source'],
  ],
  'an undo is not held by the revisions of the promoted cluster': [
    REPLICATING,
    MOVED,
    [rev(2_504, A), rev(9_000, B, follows(A), names(A, B, 6, { cause: 'undo' })), 'source'],
  ],
  'a switchover is not held': [
    REPLICATING,
    [SILENT, rev(2_500, B, names(B, A, 5, { cause: 'switchover' })), 'destination'],
  ],
  "a lossless promotion is not held by other tenants' writes": [
    REPLICATING,
    [rev(7_000, A), rev(2_505, B, names(B, A, 5)), 'destination'],
  ],
  'a rehearsal holds nothing': [
    REPLICATING,
    [rev(2_600, A), rev(20, B, follows(A, 'rehearsing')), 'source'],
  ],
  'a restored primary is served, and its earlier revision is forgotten': [
    REPLICATING,
    [rev(100, A), STANDBY, 'source'],
    [SILENT, rev(1_011, B, FAILOVER), 'destination'],
  ],
  'the revision of a replaced primary is forgotten': [
    REPLICATING,
    [SILENT, rev(1_011, B, names(B, C, 5, { isFailover: true })), 'none'],
    [rev(100, C), rev(1_011, B, names(B, C, 5, { isFailover: true })), 'destination'],
  ],
  'a new primary is served after its own restore, and after the old one has overtaken it': [
    REPLICATING,
    MOVED,
    [rev(50_000, A), rev(1_011, B, FAILOVER), 'destination'],
  ],
  'a failover in the reverse direction is compared with the second primary': [
    REPLICATING,
    MOVED,
    [rev(3_000, A, follows(B)), rev(9_500, B, FAILOVER), 'destination'],
    [rev(4_000, A, names(A, B, 6, { isFailover: true })), SILENT, 'held'],
  ],
  'a gateway that has served no cluster holds nothing': [
    [SILENT, rev(1_011, B, FAILOVER), 'destination'],
  ],
};

test.each(Object.entries(STORIES))('%s', (_, steps) => {
  let memory: Memory = NO_MEMORY;
  for (const [index, [source, destination, expected]] of steps.entries())
    for (const round of [1, 2]) {
      const route = decideRoute(memory, { source, destination });
      const isHeld = route.problems.some(text => text.includes('holds its clients'));
      const found = route.serving ?? (isHeld ? 'held' : 'none');
      expect(found, `step ${index}, round ${round}`).toBe(expected);
      memory = route.memory;
    }
});

test('the last poll before the loss counts, and the hold names both revisions and the command', () => {
  let { memory } = decideRoute(NO_MEMORY, { source: rev(11, A), destination: STANDBY });
  const revisions = { source: 2_504, destination: 10 };
  ({ memory } = decideRoute(memory, { source: SILENT, destination: STANDBY }, { revisions }));
  const route = decideRoute(memory, { source: SILENT, destination: rev(1_011, B, FAILOVER) });
  expect(route.problems[0]).toMatch(/2,504 .* 1,011: .*--confirm-primary=b --cluster-id=a`/);
  expect(route.connections.source).toBe('close');
});

test('a new primary that rejects the login keeps the clients that it has', () => {
  let memory: Memory = NO_MEMORY;
  for (const [source, destination] of [REPLICATING, MOVED])
    ({ memory } = decideRoute(memory, { source, destination }));
  const unread = bySide(() => SILENT);
  const isReachable = bySide(() => true);
  expect(decideRoute(memory, unread, { isReachable }).serving).toBe('destination');
});
