import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { campaignDelayMs } from '../../../src/replica/member-lists/instance-info.ts';
import { Feed } from '../../../src/replica/ha/feed.ts';
import { decodeUpdate, encodeUpdate } from '../../../src/replica/ha/feed-format.ts';
import { storeSharedFiles } from '../../../src/replica/records/shared-files.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { until } from '../../kit/until.ts';

const unmarked = async (): Promise<boolean> => true;
const marked = async (): Promise<boolean> => false;

/** Returns a feed whose log has the entries 11 to 13 in term 2, of which 11 has been offered. */
async function openFeed(offered = 11) {
  const dataDir = new DataDir(await mkdtemp(join(tmpdir(), 'etcd-syncer-feed-')));
  const log = await SegmentedLog.open({ dir: dataDir.log, clusterId: 1n, segmentBytes: 1 << 20 });
  await log.reset({ index: 10, term: 2 });
  log.append([11, 12, 13].map(index => ({ index, term: 2, type: 0, data: Uint8Array.of(index) })));
  await log.sync();
  const feed = new Feed({ log, dataDir, logger: pino({ level: 'silent' }) });
  feed.offer(offered);
  await feed.shareFiles();
  onTestFinished(async () => {
    feed.close();
    await log.close();
    await rm(dataDir.path, { recursive: true });
  });
  const poll = (index: number, version = '', term = 2) =>
    feed.poll({ follower: 'a', index, term, version });
  return { feed, dataDir, poll };
}

test('entries wait for a passive instance that has caught up, until it stops responding', async () => {
  const { feed, poll } = await openFeed();
  const { version } = await poll(10);
  feed.offer(12);
  await poll(11, version);
  expect(feed.acknowledged).toBe(11);
  feed.offer(13);
  await poll(12, version);
  expect(feed.acknowledged).toBe(12);
  await until(() => feed.acknowledged === 13, 'the passive instance to be left behind');
  await poll(12, version);
  expect([feed.followerCount, feed.acknowledged]).toEqual([0, 13]);
});

test('a file is shared only once the passive instance has acknowledged it', async () => {
  const { feed, dataDir, poll } = await openFeed();
  const before = await poll(11);
  await writeFile(dataDir.standby, 'record');
  feed.includeRecord();
  let isShared = false;
  const sharing = feed.shareFiles().then(() => (isShared = true));
  let update = before;
  while (update.version === before.version) update = await poll(11, before.version);
  expect([update.files['standby.json'], isShared]).toEqual(['record', false]);
  expect((await poll(11, update.version)).files).toEqual({});
  expect(isShared).toBe(true);
  await sharing;
});

test.each([
  ['trimmed entries', 5, 2],
  ['another history', 11, 1],
])('a passive instance with %s starts again at the start of the log', async (_, index, term) => {
  const { poll } = await openFeed();
  const update = await poll(index, '', term);
  expect(update).toMatchObject({ isReset: true, base: { index: 10 }, entries: [{ index: 11 }] });
});

test('a truncated update is rejected', async () => {
  const bytes = encodeUpdate(await (await openFeed()).poll(10));
  expect((await decodeUpdate(Readable.from([bytes]))).entries).toHaveLength(1);
  const truncated = decodeUpdate(Readable.from([bytes.subarray(0, -1)]));
  await expect(truncated).rejects.toMatchObject({ code: 'PASSIVE_STREAM' });
});

test('only the shared files are stored', async () => {
  const { dataDir } = await openFeed();
  await storeSharedFiles(
    dataDir,
    { 'standby.json': 'record', 'identity.json': 'other', 'switchover.json': '' },
    unmarked,
  );
  expect(await readFile(dataDir.standby, 'utf8')).toBe('record');
  expect(await dataDir.identity.read()).toBeUndefined();
  expect(existsSync(dataDir.switchover)).toBe(false);
});

test("only the leader's record is deleted if the active instance lacks it", async () => {
  const { dataDir } = await openFeed();
  await storeSharedFiles(
    dataDir,
    { 'standby.json': 'record', 'standby-promoted': 'marker' },
    unmarked,
  );
  await storeSharedFiles(dataDir, { 'standby.json': null, 'standby-promoted': null }, unmarked);
  expect([existsSync(dataDir.standby), existsSync(dataDir.standbyPromoted.path)]).toEqual([
    false,
    true,
  ]);
});

test('a passive instance is not served before the first entry is offered', async () => {
  const { feed, poll } = await openFeed(0);
  await expect(poll(0)).rejects.toMatchObject({ code: 'PASSIVE_WAITING' });
  feed.offer(13);
  expect([feed.followerCount, feed.acknowledged]).toEqual([0, 13]);
});

test("a new active instance leaves the others' records alone, unless the standby has diverged", async () => {
  const { feed, dataDir, poll } = await openFeed();
  await dataDir.standbyDiverged.write('different hashes');
  expect((await poll(11)).files).not.toHaveProperty(['standby.json']);
  const sharing = feed.shareFiles();
  await until(async () => (await poll(11)).files['standby.json'] === null, 'the deletion');
  feed.close();
  await sharing;
});

test('a record with a marked promotion is replaced only by a later one of that promotion', async () => {
  const { dataDir } = await openFeed();
  const record = (term: number, ended?: number) => JSON.stringify({ record: { term, ended } });
  const store = async (text: string | null, mayDrop: () => Promise<boolean>): Promise<string> => {
    await storeSharedFiles(dataDir, { 'standby.json': text }, mayDrop);
    return await readFile(dataDir.standby, 'utf8');
  };
  expect(await store(record(1, 13), marked)).toBe(record(1, 13));
  expect(await store(record(2), marked)).toBe(record(1, 13));
  expect(await store(null, marked)).toBe(record(1, 13));
  expect(await store(record(2, 13), marked)).toBe(record(2, 13));
  expect(await store(record(3), unmarked)).toBe(record(3));
});

test('the instance with the newest record campaigns first', () => {
  const instance = (url: string, rank: number) => ({ name: '', url, learnerUrls: [], rank });
  const all = [instance('c', 2), instance('a', 1), instance('b', 1)];
  const delays = all.map(own =>
    campaignDelayMs(
      own,
      all.filter(other => other !== own),
    ),
  );
  expect(delays).toEqual([0, 3_000, 3_500]);
});
