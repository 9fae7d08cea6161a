import { describe, expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { INITIAL_POLICY } from '../../../src/checkpoint/policy.ts';
import type { Checkpoint } from '../../../src/checkpoint/types.ts';
import { planResync, type ResyncFacts } from '../../../src/mirror/resync/plan-resync.ts';
import { type CheckpointFields, checkpointWith } from '../../checkpoint/build.ts';

const OWN_CHECKPOINT = checkpointWith({
  index: 90,
  term: 2,
  revision: 50,
});
const PROMOTED = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 5,
  openMs: 2,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: true,
};

function facts(checkpoints: readonly Checkpoint[], more: Partial<ResyncFacts> = {}): ResyncFacts {
  const found = checkpoints.map(checkpoint => ({ checkpoint, version: 7 }));
  const known = {
    sourceRevision: 60,
    filter: 'all',
    recordedDivergence: undefined,
    isForced: false,
  };
  return { clusterId: 1n, ...known, found, nowMs: 1_000, ...more };
}

const code = (name: string) => expect.objectContaining({ code: name });

describe('resync of a source with the same cluster ID', () => {
  test.each<[string, CheckpointFields, Partial<ResyncFacts>]>([
    ['an instance recorded the divergence at the destination', { diverged: 'entry 5 differs' }, {}],
    [
      'an instance could record the divergence only on its disk',
      {},
      { recordedDivergence: 'entry 5 differs' },
    ],
    ['the source is behind the standby', {}, { sourceRevision: 49 }],
    ['the operator forces it', {}, { isForced: true }],
  ])('starts from scratch and compares all keys when %s', (_, change, more) => {
    const { next } = planResync(facts([checkpointWith({ ...OWN_CHECKPOINT, ...change })], more));
    const policy = { ...INITIAL_POLICY, history: 1_000 };
    const progress = { index: 0, term: 0, reached: '', base: 'destination', formerRevision: 50 };
    const from = { clusterId: 1n, index: 0, term: 0, revision: 1, partsDone: 0 };
    expect(next).toEqual({ ...from, policy, stage: { kind: 'seeding', progress } });
  });

  test('keeps the replication settings and advances the history even if the clock is behind', () => {
    const scope = { filter: 'some', skipsAuth: true, keepsForeign: true };
    const before = checkpointWith({
      ...OWN_CHECKPOINT,
      ...scope,
      history: 5_000,
      diverged: 'again',
    });
    expect(planResync(facts([before])).next).toMatchObject({
      policy: { ...scope, history: 5_001 },
    });
  });

  test('is refused without evidence of divergence', () => {
    expect(() => planResync(facts([OWN_CHECKPOINT]))).toThrow(code('RESYNC_NOT_NEEDED'));
    const unknown = facts([OWN_CHECKPOINT], { sourceRevision: undefined });
    expect(() => planResync(unknown)).toThrow(code('RESYNC_NOT_NEEDED'));
  });

  test('is refused after a promotion, even if forced', () => {
    const promoted = facts([{ ...OWN_CHECKPOINT, stage: PROMOTED }], { isForced: true });
    expect(() => planResync(promoted)).toThrow(code('DEST_PROMOTED'));
  });

  test('changes nothing when repeated, unless it is forced or the source has diverged again', () => {
    const { next } = planResync(facts([{ ...OWN_CHECKPOINT, diverged: 'entry 5 differs' }]));
    if (next === undefined) throw new Error('nothing was planned');
    const begun = { ...next, writer: 'w' };
    expect(planResync(facts([begun])).next).toBeUndefined();
    expect(planResync(facts([begun], { isForced: true })).next).toMatchObject({
      policy: { history: 1_001 },
      stage: { progress: { formerRevision: 50 } },
    });
    const again = planResync(facts([{ ...begun, diverged: 'once more' }]));
    expect(again.next?.policy.history).toBe(1_001);
  });
});

describe('resync of a source with a new cluster ID', () => {
  const former = checkpointWith({
    ...OWN_CHECKPOINT,
    clusterId: 2n,
    filter: 'all',
    keepsForeign: true,
  });

  test("continues from the former cluster's checkpoint", () => {
    const { before, next } = planResync(facts([former]));
    expect(before).toEqual(former);
    expect(next).toMatchObject({
      clusterId: 1n,
      index: 0,
      policy: { filter: 'all', keepsForeign: true },
    });
  });

  test('can switch back to the former cluster', () => {
    const superseded = checkpointWith({
      ...OWN_CHECKPOINT,
      filter: 'all',
      history: 3_000,
      successor: 2n,
    });
    expect(planResync(facts([superseded, former])).next?.policy.history).toBe(3_001);
  });

  test.each<[string, string, readonly Checkpoint[]]>([
    ['there is no checkpoint', 'RESYNC_NOT_NEEDED', []],
    [
      'the former checkpoint has other prefixes',
      'RESYNC_NOT_NEEDED',
      [checkpointWith({ ...former, filter: 'some' })],
    ],
    [
      'the former checkpoint already has a successor',
      'RESYNC_NOT_NEEDED',
      [{ ...former, successor: 3n }],
    ],
    ['the destination was promoted', 'DEST_PROMOTED', [{ ...former, stage: PROMOTED }]],
    ['two checkpoints match', 'DEST_CHECKPOINT_FOREIGN', [former, { ...former, clusterId: 3n }]],
  ])('is refused when %s: %s', (_, name, found) => {
    expect(() => planResync(facts(found))).toThrow(code(name));
  });

  test('follows --on-nonempty when no checkpoint describes the destination', () => {
    const { before, next } = planResync(facts([], { isForced: true }));
    expect([before, next?.policy.history]).toEqual([undefined, 1_000]);
  });
});

test.for([1n, 2n])("--force spares a rehearsal's backlog in the data directory (%s)", clusterId => {
  const progress = { index: 90, term: 2, reached: '' as ByteString, base: 'destination' } as const;
  const stage = {
    kind: 'seeding',
    progress: { ...progress, undo: true, rehearsed: true },
  } as const;
  const plan = (hasBacklog: boolean) =>
    planResync(facts([{ ...OWN_CHECKPOINT, stage }], { clusterId, isForced: true, hasBacklog }));
  expect(() => plan(true)).toThrow(code('PROMOTE_UNDER_WAY'));
  expect(plan(false).next).toBeDefined();
});

test('--force spares that backlog if the test has deleted the checkpoint', () => {
  const forced = facts([], { isForced: true, isNamed: true, hasBacklog: true });
  expect(() => planResync(forced)).toThrow(code('PROMOTE_UNDER_WAY'));
});
