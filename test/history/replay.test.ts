import {
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { describeHistory, windowsOf } from '../../src/history/record/status.ts';
import { type Damage, findDamage, partsOf } from '../../src/history/replay/verify.ts';
import { pathOf, type TimelineFolder } from '../../src/history/store/layout.ts';
import { encodeMark, TimeMarks } from '../../src/history/store/time-marks.ts';
import { SnapshotFile } from '../../src/storage/snapshot/snapshot-file.ts';
import { ambiguousPut } from '../kit/ambiguous.ts';
import { compact, del, put, Recording } from './recording.ts';

const LATEST = { kind: 'revision', at: Number.POSITIVE_INFINITY } as const;

async function rowsOf({ out }: { out: string }): Promise<string[]> {
  await using snapshot = await SnapshotFile.open(out);
  const found: string[] = [];
  for await (const rows of snapshot.rows())
    for (const { revision, key, record } of rows)
      found.push(`${revision}${record ? '+' : '-'}${key}`);
  return found;
}

async function addBase(recording: Recording, index: number): Promise<void> {
  const { out, revision } = await recording.restore({ kind: 'index', at: index }, true);
  renameSync(
    out,
    pathOf.base((await recording.folder()).dir, { index, revision, timeMs: Date.now() }),
  );
}

test('entries that were replaced or never committed are not history', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a'), put('b'), put('lost'), put('lost')], { commit: 1 });
  await recording.append([put('lost')], { commit: 1 });
  await recording.append([put('c'), put('pending')], { after: 2, term: 2, commit: 3 });
  await recording.close();
  expect(await recording.list()).toEqual(['2 a', '3 b', '4 c']);
  await expect(recording.list({ revisions: { from: 5, to: 9 } })).rejects.toThrow(
    'no timeline covers',
  );
});

test('a timeline survives trimming and restarts, but not a new log with the same indexes', async () => {
  await using recording = new Recording();
  for (const keys of ['ab', 'cd']) {
    await recording.open();
    for (const key of keys) await recording.append([put(key)]);
    await recording.log.trim(recording.log.lastIndex);
    await recording.close();
  }
  rmSync(recording.dataDir.log, { recursive: true });
  await recording.open();
  for (const key of 'xyz') await recording.append([put(key)]);
  await recording.close();
  expect((await recording.list()).join()).toBe('2 a,3 b,4 c,5 d,gap,2 x,3 y,4 z');
  expect(await rowsOf(await recording.restore(LATEST))).toEqual(['2+x', '3+y', '4+z']);
  await expect(recording.restore({ kind: 'revision', at: 3 })).rejects.toThrow(
    'revision 3 is ambiguous',
  );
  await expect(recording.restore({ kind: 'revision', at: 9 })).rejects.toThrow(
    /after the end.*revision 4/,
  );
  expect(recording.failures).toEqual([]);
});

test('entries that have no base yet are shown as a gap', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a')]);
  await recording.log.reset({ index: 50, term: 1 });
  await recording.append([put('b')]);
  await recording.close();
  expect(await recording.list()).toEqual(['2 a', 'gap']);
});

test('time marks that a power loss has zeroed make their entries late', async () => {
  await using recording = new Recording();
  const path = pathOf.times(recording.dataDir.path, 0);
  const marks = Array.from({ length: 100 }, (_, i) =>
    encodeMark({ index: i, timeMs: i, isLate: false }),
  );
  writeFileSync(path, Buffer.concat(marks).fill(0, 512, 1_024));
  expect((await TimeMarks.read([path])).gapAt(45)).toEqual({ fromMs: 29, toMs: 60 });
});

test('the log goes on if the history cannot be written', async () => {
  await using recording = new Recording();
  writeFileSync(recording.dataDir.timelines, 'not a folder');
  await recording.open();
  for (const key of 'ab') await recording.append([put(key)]);
  await recording.log.trim(2);
  expect(recording.log.base.index).toBe(1);
  expect(recording.failures).toHaveLength(1);
});

test('a restore has the rows that etcd has, whichever base it starts from', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a'), put('a'), put('b'), del('b'), put('c')]);
  await recording.append([del('c'), put('a'), compact(7), put('d')]);
  await recording.close();
  const target = { kind: 'revision', at: 8 } as const;
  expect(await rowsOf(await recording.restore(target))).toEqual(['3+a', '7-c', '8+a']);
  await addBase(recording, 3);
  expect(await rowsOf(await recording.restore(target))).toEqual(['3+a', '7-c', '8+a']);
  expect(await recording.list({ onlyDeletes: true, revisions: { from: 5, to: 6 } })).toEqual([
    '5 b',
  ]);
});

test('a tombstone that is the only row of its key goes with the next compaction', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a'), del('a'), compact(3), put('b'), compact(4)]);
  await recording.close();
  await addBase(recording, 3);
  expect((await recording.restore({ kind: 'index', at: 4 })).keys).toBe(1);
  expect(await rowsOf(await recording.restore(LATEST))).toEqual(['4+b']);
});

test('an ambiguous entry is marked, also in results from a later base', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a'), ambiguousPut('b' as ByteString, 0).data, put('c')]);
  await recording.close();
  expect(await recording.list()).toEqual(['2 a', '3 b?', '4 c']);
  expect((await recording.restore({ kind: 'revision', at: 2 })).uncertain.count).toBe(0);
  await addBase(recording, 3);
  expect((await recording.restore(LATEST)).uncertain).toMatchObject({
    count: 1,
    entries: [{ index: 2 }],
  });
});

function flip(at: number, path = ''): string {
  const bytes = readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  writeFileSync(path, bytes);
  return path;
}

/** Each returns the file that the error must name. */
const DAMAGE: Record<string, (folder: TimelineFolder) => string | undefined> = {
  'a changed entry': ({ segments }) => flip(66, segments[2]?.path),
  'a changed header': ({ segments }) => flip(0, segments[2]?.path),
  'a changed base': ({ bases }) => flip(9_000, bases[1]?.path),
  // Only the checksum reveals this, so the whole result has been written by then.
  'a changed value in a base': ({ bases: [, base] }) =>
    flip(readFileSync(base?.path ?? '').indexOf('value of a'), base?.path),
  'a changed checksum of a base': ({ bases: [, base] }) => flip((base?.bytes ?? 0) - 1, base?.path),
  // The replay fails on this with another error, before the checksum is known.
  'a changed row in a base': ({ bases: [, base] }) =>
    flip(readFileSync(base?.path ?? '').indexOf('value of a') - 3, base?.path),
  'a changed time mark': ({ times }) => flip(3, times[0]?.path),
  'a missing segment': ({ segments }) => {
    rmSync(segments[2]?.path ?? '');
    return segments[3]?.path;
  },
  'a missing end': ({ segments }) => {
    for (const { path } of segments.slice(3)) rmSync(path);
    return segments[2]?.path;
  },
  'a base without its checksum': ({ bases: [, base] }) => {
    truncateSync(base?.path ?? '', (base?.bytes ?? 0) - 32);
    return base?.path;
  },
};

async function damageIn(recording: Recording): Promise<Damage[]> {
  const { signal } = new AbortController();
  const parts = partsOf([await recording.folder()]);
  const found = await Promise.all(parts.map(part => findDamage(part, signal)));
  return found.filter(damage => damage !== undefined);
}

test.each(Object.entries(DAMAGE))('%s is named, and leaves no result', async (_, damage) => {
  await using recording = await new Recording().open();
  for (const key of 'abcd') await recording.append([put(key, `value of ${key}`)]);
  await recording.close();
  await addBase(recording, 1);
  expect(await damageIn(recording)).toEqual([]);
  const file = damage(await recording.folder());
  expect((await damageIn(recording)).at(-1)?.file).toBe(file);
  await expect(recording.restore(LATEST)).rejects.toMatchObject({
    code: 'HISTORY_DAMAGED',
    details: { file },
  });
  expect(readdirSync(recording.dataDir.path).join()).not.toMatch(/restored|replay/);
});

test('a damaged part is left out of the windows, and the parts around it stay', async () => {
  await using recording = await new Recording().open();
  for (const key of 'abcdef') await recording.append([put(key)]);
  await recording.close();
  for (const index of [1, 3, 5]) await addBase(recording, index);
  const folder = await recording.folder();
  flip(9_000, folder.bases[2]?.path);
  const windows = windowsOf([folder], await damageIn(recording));
  expect(windows.map(({ from_revision, to }) => [from_revision, Date.parse(to)])).toEqual([
    [1, folder.bases[2]?.timeMs],
    [6, folder.endMs],
  ]);
});

test('windows that overlap are not said to have a gap between them', () => {
  const windows = [1, 2].map(timeline => ({
    timeline,
    cluster_id: 'a',
    from_revision: 1,
    from: `2027-01-09T16:0${timeline}:00.000Z`,
    to: '2027-01-09T16:05:00.000Z',
  }));
  const text = describeHistory({ windows, retention_seconds: 1, bytes: 0, limit_bytes: 1 });
  expect(text).toContain('16:05:00Z, and in another timeline, 2027');
});
