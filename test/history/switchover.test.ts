import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { listTimelines } from '../../src/history/store/layout.ts';
import { type Switchover, switchoverFile } from '../../src/history/store/switchover.ts';
import { CLUSTER_ID, del, put, Recording } from './recording.ts';

const SWITCHOVER: Switchover = {
  from: { clusterId: CLUSTER_ID, index: 2, term: 1 },
  to: { clusterId: 8n, index: 50, term: 9 },
  members: [{ id: 0xabn, isLearner: false, name: '', peerUrls: [], clientUrls: [] }],
};

/** Writes two keys to the old source, and deletes one at the new source. */
async function record({ switchover = SWITCHOVER, logStart = SWITCHOVER.to, commit = 2 } = {}) {
  const recording = await new Recording().open();
  await recording.append([put('a'), put('b')], { commit });
  await recording.close();
  await recording.open(switchover);
  await recording.log.reset(logStart);
  await recording.append([del('a')], { term: 9 });
  await recording.close();
  return recording;
}

test('the timeline of the new source begins with the data of the old one', async () => {
  await using recording = await record();
  expect(await recording.list()).toEqual(['2 a', '3 b', '4 a']);
  const restored = await recording.restore({ kind: 'revision', at: 4 });
  expect(restored).toMatchObject({ index: 51, keys: 1, timeline: { id: 2, clusterId: 8n } });
  expect(recording.failures).toEqual([]);
});

test('the last entry of the old source counts even if its commit was not recorded', async () => {
  await using recording = await record({ commit: 1 });
  expect(await recording.list()).toEqual(['2 a', '3 b', '4 a']);
});

test.each([
  ['the new log begins later', { logStart: { ...SWITCHOVER.to, index: 51 } }],
  ['the new log begins in another term', { logStart: { ...SWITCHOVER.to, term: 8 } }],
  [
    'the old log ends earlier',
    { switchover: { ...SWITCHOVER, from: { ...SWITCHOVER.from, index: 3 } } },
  ],
  [
    'the old log ends in another term',
    { switchover: { ...SWITCHOVER, from: { ...SWITCHOVER.from, term: 2 } } },
  ],
])('there is a gap if %s', async (_, options) => {
  await using recording = await record(options);
  expect(await recording.list()).toEqual(['2 a', '3 b', 'gap']);
});

test('a resumed switchover continues both timelines', async () => {
  await using recording = await record();
  await recording.open();
  await recording.close();
  await recording.open(SWITCHOVER);
  await recording.append([put('c')], { term: 9 });
  await recording.close();
  expect(await listTimelines(recording.dataDir.timelines)).toHaveLength(2);
  expect(await recording.list()).toEqual(['2 a', '3 b', '4 a', '5 c']);
});

test('the switchover is stored in format 1, and a later format is not guessed at', async () => {
  await using recording = await record();
  const path = (await recording.folder()).switchover?.path ?? '';
  const text = '{"format":1,"from_term":1,"members":[{"id":"ab","is_learner":false}]}\n';
  expect(path).toMatch(/\/2-8\/50-2-\d+\.switchover$/);
  expect(JSON.parse(readFileSync(path, 'utf8'))).toEqual(JSON.parse(text));
  expect(await switchoverFile(path).read()).toEqual({ fromTerm: 1, members: SWITCHOVER.members });
  writeFileSync(path, text.replace('"format":1', '"format":2'));
  expect(await recording.list()).toEqual(['2 a', '3 b', 'gap']);
});
