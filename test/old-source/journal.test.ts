import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import type { Change } from '../../src/old-source/change.ts';
import { writeChanges } from '../../src/old-source/changes.ts';
import { lastUnsaved, withGap } from '../../src/old-source/gaps.ts';
import { Journal } from '../../src/old-source/journal.ts';
import { FaultyDisk } from '../storage/faulty-disk.ts';

const SCOPE = { clusterId: 0xan, promotionId: 1, commonRevision: 10 };
const [LIVE_LEASE, ENDED_LEASE] = [1n, 2n];
const MAX_BYTES = 1_000;

let dir: string;
let folder: string;
let journal: Journal;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-journal-'));
  folder = join(dir, 'old-source');
  journal = await Journal.open(folder, SCOPE);
  await journal.noteReturn(11);
});
afterEach(() => rmSync(dir, { recursive: true }));

function put(revision: number, key: string, value = 'v'): Change {
  return { revision, key: utf8ToByteString(key), value: Buffer.from(value), lease: 0n };
}

function deletion(revision: number, key: string, lease: bigint | undefined): Change {
  return { revision, key: utf8ToByteString(key), value: undefined, lease };
}

function append(...changes: Change[]): Promise<void> {
  const revision = Math.max(...changes.map(change => change.revision));
  return journal.append({ changes, revision }, id => id === ENDED_LEASE, MAX_BYTES);
}

/** Returns what a failback saves, if the old source's snapshot has these changes. */
async function failBack(...changes: Change[]): Promise<string[]> {
  const rows = changes.map(({ key, revision, value }) => ({
    key,
    revision,
    record: value && { createRevision: 1, modRevision: revision, version: 1, lease: 0n, value },
  }));
  const path = join(dir, 'changes.jsonl');
  await writeChanges(path, {
    snapshot: {
      async *rows() {
        yield rows;
      },
      async *leases() {
        yield [];
      },
    },
    journal: (await Journal.find(folder, SCOPE.clusterId))?.lines(),
    after: SCOPE.commonRevision,
    isReplicated: key => key !== 'excluded',
    signal: new AbortController().signal,
  });
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1);
  return lines.map(line => JSON.parse(line)).map(({ revision, key }) => `${revision} ${key}`);
}

test('ignores and overwrites what a crash left after the committed lines', async () => {
  await append(put(11, 'a'));
  appendFileSync(join(folder, 'changes.jsonl'), '{"revision":12,"key":"b"}\n{"revi');
  expect(await failBack()).toEqual(['11 a']);
  journal = await Journal.open(folder, SCOPE);
  await append(put(12, 'b'));
  expect(await failBack()).toEqual(['11 a', '12 b']);
  expect(readdirSync(folder).map(name => statSync(join(folder, name)).mode & 0o777)).toEqual([
    0o600, 0o600,
  ]);
});

test.each([
  ['a put', true, put(12, 'a')],
  ['a put from before the first contact', false, put(11, 'a')],
  ['a deletion', true, deletion(12, 'a', 0n)],
  ['a deletion under a live lease', true, deletion(12, 'a', LIVE_LEASE)],
  ['an expiry', false, deletion(12, 'a', ENDED_LEASE)],
  ['a deletion whose lease is unknown', false, deletion(12, 'a', undefined)],
])("%s counts as a client's write: %s", async (_, counts, change) => {
  await append(change);
  expect(journal.progress.lastClientWriteMs !== undefined).toBe(counts);
});

test('gives no time to a write that was made while no process was watching', async () => {
  journal = await Journal.open(folder, SCOPE);
  await journal.noteReturn(12);
  await append(put(12, 'a'));
  expect(journal.progress.lastClientWriteMs).toBeUndefined();
  expect(journal.progress.undatedWriteMs).toBeDefined();
  await append(put(13, 'a'));
  expect(journal.progress).toMatchObject({
    lastClientWriteMs: expect.any(Number),
    undatedWriteMs: undefined,
  });
});

test('at its limit, keeps the oldest changes, states a gap, and still notices writes', async () => {
  await append(put(11, 'a'));
  for (const revision of [12, 13]) await append(put(revision, 'b', 'v'.repeat(MAX_BYTES)));
  expect(journal.saved).toMatchObject({ revision: 13, changes: 1, gaps: [{ from: 12, to: 13 }] });
  expect(journal.shortage).toContain('--log-max-size');
  expect(journal.progress.lastClientWriteMs).toBeDefined();
});

test("keeps an earlier promotion's changes apart", async () => {
  await append(put(11, 'a'));
  expect(await Journal.find(folder, 0xbn)).toBeUndefined();
  await Journal.open(folder, { ...SCOPE, promotionId: 2 });
  expect(readdirSync(dir)).toEqual([expect.stringMatching(/^old-source-before-/)]);
  expect(await failBack()).toEqual([]);
});

test('refuses a file that has lost lines', async () => {
  await append(put(11, 'a'));
  truncateSync(join(folder, 'changes.jsonl'));
  await expect(append(put(12, 'b'))).rejects.toThrow('truncated');
  await expect(failBack()).rejects.toMatchObject({ code: 'DATA_DIR' });
});

test('a failback has each change of the journal and of the snapshot once, in order', async () => {
  await append(put(11, 'compacted'), put(12, 'a'), deletion(12, 'b', ENDED_LEASE));
  await journal.skip({ from: 13, to: 13 });
  await append(put(14, 'before-restore'), put(16, 'last'));
  const snapshot = [
    put(10, 'common'),
    put(12, 'a'),
    deletion(12, 'b', undefined),
    put(13, 'in-gap'),
    put(14, 'after-restore'),
    put(15, 'excluded'),
  ];
  expect(await failBack(...snapshot)).toEqual([
    '11 compacted',
    '12 a',
    '12 b',
    '13 in-gap',
    '14 before-restore',
    '14 after-restore',
    '16 last',
  ]);
});

test.each([
  [11, 12, undefined],
  [11, 14, 14],
  [11, 20, 15],
  [11, 25, 25],
  [5, 12, 10],
  [11, 0, undefined],
])('of the revisions %i to %i, the last unsaved one is %s', (from, to, expected) => {
  const saved = { common_revision: 10, revision: 20, gaps: [{ from: 13, to: 15 }] };
  expect(lastUnsaved({ from, to }, saved)).toBe(expected);
});

test('too many gaps are merged, not dropped', () => {
  const gaps = Array.from({ length: 150 }, (_, i) => ({ from: 2 * i, to: 2 * i })).reduce(
    withGap,
    [],
  );
  expect([gaps.length, gaps.at(-1)]).toEqual([100, { from: 198, to: 298 }]);
});

test('stays readable after a failed commit that reached the disk, and a failed shorter write', async () => {
  await append(put(11, 'a'));
  const disk = await FaultyDisk.install();
  disk.failsSync = path => path === folder;
  await expect(append(put(12, 'b'), put(13, 'c'))).rejects.toThrow('EIO');
  disk.failsSync = path => path.endsWith('changes.jsonl');
  await expect(append(put(12, 'b'))).rejects.toThrow('EIO');
  const revisions: number[] = [];
  for await (const line of (await Journal.open(folder, SCOPE)).lines())
    revisions.push(line.revision);
  expect(revisions).toEqual([11]);
});
