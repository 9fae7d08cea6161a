import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { decodeCheckpoint, encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { stageNameOf } from '../../../src/checkpoint/stage.ts';
import type { Checkpoint, Promoted } from '../../../src/checkpoint/types.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { reverseConfig } from '../../../src/config/reverse.ts';
import {
  checkpointWarnings,
  findRefusal,
  findReversal,
  hasReplaced,
  reverseCheckpoint,
  unfinishedGrace,
} from '../../../src/mirror/failback/plan.ts';
import { progressOf } from '../../../src/mirror/failback/progress.ts';
import { failbackFile } from '../../../src/mirror/failback/record.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { type CheckpointFields, checkpointWith } from '../../checkpoint/build.ts';
import { useFakeClock } from '../../kit/clock.ts';

const config = loadConfig({}, {});
const reverse = reverseConfig(config);
const [A, B, C] = [0xan, 0xbn, 0xcn];

function from(clusterId: bigint, more: CheckpointFields = {}): Checkpoint {
  return checkpointWith({ clusterId, index: 9, term: 2, revision: 5, ...more });
}

function promotedAt(atMs: number, more: Partial<Promoted> = {}): { stage: Promoted } {
  const rest = { isComplete: true, highestRevision: 5, leaseGrace: 0, areLeasesSettled: true };
  return { stage: { kind: 'promoted', atMs, openMs: atMs, bumpTo: undefined, ...rest, ...more } };
}

function clusters(atA: readonly Checkpoint[], atB: readonly Checkpoint[]) {
  return {
    old: { clusterId: A, revision: 7, checkpoints: atA },
    promoted: { clusterId: B, revision: 7, checkpoints: atB },
  };
}

const RECORD = from(A, promotedAt(100));
const REVERSE = reverseCheckpoint(clusters([], [RECORD]), config, {
  savedRevision: 7,
  savedCrc: 1,
  servesOtherPairs: false,
  nowMs: 1,
});

test.each([
  ['an unpromoted standby', [], [from(A)], 'has not been promoted'],
  ['a foreign cluster', [], [from(C, promotedAt(100))], 'no record of a promotion'],
  ['swapped clusters', [from(B, promotedAt(100))], [], 'was promoted last'],
  ['an outdated promotion', [from(B, promotedAt(200))], [RECORD], 'was promoted last'],
  [
    'a primary that came back through a third cluster',
    [from(C, { ...promotedAt(200), filter: REVERSE.policy.filter })],
    [RECORD],
    'was promoted last',
  ],
  ['an unfinished promotion', [], [from(A, promotedAt(100, { openMs: undefined }))], 'interrupted'],
  ['other prefixes', [], [checkpointWith({ ...RECORD, filter: 'other' })], 'another --prefix'],
  [
    'users that were never replicated',
    [],
    [checkpointWith({ ...RECORD, skipsAuth: true })],
    '--auth=skip',
  ],
])('refuses %s', (_, atA, atB, text) => {
  expect(findRefusal(clusters(atA, atB), config, reverse)).toContain(text);
});

test('warns of a standby that was promoted without a checkpoint', () => {
  expect(checkpointWarnings(clusters([], [RECORD]))).toEqual([]);
  expect(checkpointWarnings(clusters([], [{ ...RECORD, index: 0 }]))).toEqual([
    expect.stringContaining('incomplete data'),
  ]);
});

test('refuses the same cluster on both sides', () => {
  const { old } = clusters([RECORD], []);
  expect(findRefusal({ old, promoted: old }, config, reverse)).toContain('both reach');
});

test('orders two promotions correctly although the clock was set back', () => {
  const { old, promoted } = clusters([{ ...REVERSE, ...promotedAt(2) }], [RECORD]);
  expect(findRefusal({ old, promoted }, config, reverse)).toContain('was promoted last');
  expect(findRefusal({ old: promoted, promoted: old }, config, reverse)).toBeUndefined();
});

test('a checkpoint from before the promotion does not count as a failback', () => {
  expect(findReversal(clusters([REVERSE], [RECORD]))).toBe(REVERSE);
  expect(findReversal(clusters([from(B, { history: 50 })], [RECORD]))).toBeUndefined();
});

test.each([
  ['after a failback', [REVERSE], [RECORD], true],
  ['before a failback', [], [RECORD], false],
  ['by a checkpoint from before the promotion', [from(B, { history: 50 })], [RECORD], false],
  ['without a promotion', [REVERSE], [from(A)], false],
])('whether the direction is replaced %s', (_, atA, atB, expected) => {
  const { old, promoted } = clusters(atA, atB);
  expect(hasReplaced({ source: promoted, destination: old })).toBe(expected);
});

test('stores the saved revision in a format that earlier releases refuse', () => {
  const bytes = encodeCheckpoint({ ...REVERSE, source: 'watch' });
  expect(JSON.parse(Buffer.from(bytes).toString())).toMatchObject({ format: 5, saved_revision: 7 });
  expect(decodeCheckpoint(bytes)).toEqual({ ...REVERSE, source: 'watch' });
});

test('a failback continues only what is left of the lease grace', () => {
  useFakeClock();
  const options = { leaseGrace: 180, leaseGracePrefixes: ['svc/'] };
  const restAfter = (ms: number) => {
    const promoted = promotedAt(1, { ...options, openMs: Date.now() - ms });
    return unfinishedGrace(clusters([], [from(A, promoted)]));
  };
  expect(restAfter(60_000)).toEqual({ ...options, leaseGrace: 120 });
  expect(restAfter(180_000)).toBeUndefined();
});

test.each([
  ['no checkpoint', [], 'unpermitted'],
  ['the promotion that an abort has put back', [from(B, promotedAt(50))], 'unpermitted'],
  ['the permission', [REVERSE], 'permitted'],
  ['a permission in use', [{ ...REVERSE, writer: 'an instance' }], 'seeding'],
  ['a seeded copy', [from(B)], 'done'],
  ['a later promotion', [from(B, promotedAt(150))], 'done'],
])("the old primary with %s shows the failback's progress", (_, atA, expected) => {
  expect(progressOf(clusters(atA, []).old, { promoted_id: B, promoted_ms: 100 })).toBe(expected);
});

test.each([
  ['failback', 'failing-back: saved'],
  ['an instance', 'failing-back: seeding'],
])('a second save keeps the stage of a checkpoint that %s has written', (writer, stage) => {
  const facts = { savedRevision: 8, savedCrc: 1, servesOtherPairs: false, nowMs: 1 };
  const second = reverseCheckpoint(clusters([{ ...REVERSE, writer }], [RECORD]), config, facts);
  const third = reverseCheckpoint(clusters([second], [RECORD]), config, facts);
  expect([second, third].map(stageNameOf)).toEqual([stage, stage]);
});

test("reads format 1 of a failback's record", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'etcd-syncer-failback-'));
  const fields = { step: 'saving', started_ms: 3, by_service: true, promoted_ms: 2, revision: 7 };
  const stored = { format: 1, ...fields, old_id: 'a', promoted_id: 'b' };
  writeFileSync(join(folder.path, 'mirror-failback.json'), JSON.stringify(stored));
  const record = await failbackFile(new DataDir(folder.path)).read();
  expect(record).toEqual({ ...fields, old_id: A, promoted_id: B });
});
