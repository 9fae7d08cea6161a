import { expect, test } from 'vitest';
import { successorOf } from '../../src/base/util/successor-id.ts';
import type { Checkpoint, RehearsalCheckpoint } from '../../src/checkpoint/types.ts';
import {
  LOCAL_REHEARSAL_FORMAT,
  type LocalRehearsal,
} from '../../src/mirror/rehearsal/local-record.ts';
import { reconcile } from '../../src/mirror/rehearsal/standby-keys.ts';
import { checkpointWith } from '../checkpoint/build.ts';

const PLAIN = checkpointWith({
  index: 20,
  term: 2,
  revision: 9,
});
const OPEN: RehearsalCheckpoint = {
  ...PLAIN,
  stage: {
    kind: 'rehearsing',
    atMs: 5,
    openMs: 6,
    isComplete: false,
    highestRevision: 9,
    bumpTo: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  },
};
const KNOWN: LocalRehearsal = {
  standbyId: 2n,
  checkpoint: OPEN,
  record: { started_ms: 5, failover_ms: 1 },
  active: { id: 'i', name: 'n', url: 'http://n' },
  holder: { id: 'i', name: 'n', url: 'http://n' },
  learner: {
    destination: 2n,
    instanceId: 'i',
    memberId: 3n,
    peerUrls: ['http://p'],
    handOver: undefined,
    fruitless: 0,
  },
};

test.each<[string, Checkpoint | undefined]>([
  ['is the only key left', OPEN],
  ['is missing', undefined],
  ['was restored from an earlier backup', { ...PLAIN, index: 19 }],
])('the rehearsal continues if the checkpoint %s', (_, checkpoint) => {
  expect(reconcile(KNOWN, { standbyId: 2n, checkpoint })).toEqual(KNOWN);
});

test.each<[string, Checkpoint]>([
  ['an undo', PLAIN],
  ['a resync', checkpointWith({ ...PLAIN, index: 0, history: 7 })],
  [
    'a promotion without a position',
    { ...PLAIN, index: 0, stage: { ...OPEN.stage, kind: 'promoted' } },
  ],
])('%s ends the rehearsal', (_, checkpoint) => {
  expect(reconcile(KNOWN, { standbyId: 2n, checkpoint })).toBeUndefined();
});

test("a later rehearsal does not inherit an earlier one's record", () => {
  const checkpoint = { ...OPEN, stage: { ...OPEN.stage, atMs: 8 } };
  const found = { standbyId: 2n, checkpoint, record: KNOWN.record };
  expect(reconcile(KNOWN, found)?.record).toEqual({ started_ms: 8 });
});

test('the file keeps every field, and refuses another format', () => {
  const { parse, print } = LOCAL_REHEARSAL_FORMAT;
  expect(parse(print(KNOWN))).toMatchObject(KNOWN);
  expect(() => parse(print(KNOWN).replace('"format":1', '"format":2'))).toThrow('format');
});

test('a takeover that has not replaced the learner leaves it with its holder', () => {
  const active = { id: 'j', name: 'o', url: 'http://o' };
  expect(reconcile(KNOWN, { standbyId: 2n, active })).toEqual({ ...KNOWN, active });
});

test("a replaced learner outranks the standby's record, but not a later election's", () => {
  const learnerOf = (instanceId: string, memberId: bigint) =>
    KNOWN.learner && { ...KNOWN.learner, instanceId, memberId };
  const holder = { id: 'j', name: 'o', url: 'http://o' };
  const replaced = {
    ...KNOWN,
    holder,
    formerHolder: KNOWN.holder,
    learner: learnerOf('j', successorOf(3n)),
  };
  const { parse, print } = LOCAL_REHEARSAL_FORMAT;
  expect(parse(print(replaced))).toMatchObject(replaced);
  expect(reconcile(replaced, KNOWN)).toEqual(replaced);
  expect(reconcile(replaced, replaced)).toEqual({ ...replaced, formerHolder: undefined });
  const elected = { ...KNOWN, learner: learnerOf('i', 4n) };
  expect(reconcile(replaced, elected)).toEqual(elected);
});
