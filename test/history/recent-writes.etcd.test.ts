// @module-tag ci
// @module-tag data-safety

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { listTimelines } from '../../src/history/store/layout.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';
import { fail, skip, succeed, untilRecorded, write } from './commands.ts';

test("the plan from the cluster's recent writes equals the plan from the history", async () => {
  const programs = await binariesFor('3.6');
  const syncerArgs = ['--history-retention=1h'];
  await using pair = await Pair.start({ source: programs, destination: programs, syncerArgs });
  const { source, destination, syncer } = pair;
  syncer.start();
  await untilRecorded(syncer);
  const lease = (await source.etcdctl(['lease', 'grant', '600'])).split(' ')[1];
  for (const key of ['/app/z', '/app/again', '/config']) await write(source, 'put', key, 'good');
  await write(source, 'put', '/app/leased', 'good', `--lease=${lease}`);
  const from = await write(source, 'del', '--prefix', '/app/');
  await write(source, 'put', '/config', 'bad');
  await write(source, 'put', '/config', '');
  await write(source, 'put', 'innocent', 'stays');
  const to = await write(source, 'put', '/junk', 'bad');
  await write(source, 'put', '/app/again', 'newer');
  await write(source, 'del', '/app/again');
  await untilRecorded(syncer);
  const config = join(syncer.dataDir, 'undo.yaml');
  const options = {
    'data-dir': syncer.dataDir,
    'source-endpoints': source.endpoints,
    'dest-endpoints': destination.endpoints,
  };
  writeFileSync(config, JSON.stringify(options), { mode: 0o600 });
  const undo = ['undo', `--config=${config}`, `--revisions=${from}..${to}`, '--prefix=/'];
  // A cluster that the operator names may not be the recorded one, so this replays the history.
  const replayed = await succeed(...undo, `--endpoints=${source.endpoints}`);

  const [timeline] = await listTimelines(join(syncer.dataDir, 'timelines'));
  const segment = timeline?.segments[0]?.path ?? '';
  const header = readFileSync(segment).subarray(0, 4);
  writeFileSync(segment, 'junk', { flag: 'r+' });
  expect(await succeed(...undo)).toBe(replayed.replace(/ --endpoints=\S+/, ''));
  await skip(...undo, '--apply');
  expect((await source.etcdctl(['get', '--prefix', ''])).replaceAll('\n', ' ')).toBe(
    '/app/leased good /app/z good /config good innocent stays ',
  );
  expect(await source.etcdctl(['lease', 'timetolive', '--keys', `${lease}`])).toContain('leased');

  await source.etcdctl(['compact', `${from}`]);
  expect(await fail(...undo)).toContain('HISTORY_DAMAGED');
  writeFileSync(segment, header, { flag: 'r+' });
  expect(await succeed(...undo)).toContain('4 left alone (already as before)');

  // The history supplies the value from before a mark that is not selected.
  const pod = '/registry/pods/shop/web';
  for (const metadata of [{}, { deletionTimestamp: '2026-03-01T14:05:00Z' }])
    await write(source, 'put', pod, JSON.stringify({ metadata }));
  const deleted = await write(source, 'del', pod);
  await untilRecorded(syncer);
  await succeed('undo', `--config=${config}`, `--revisions=${deleted}`, '--apply');
  expect(await source.etcdctl(['get', pod])).toContain('{"metadata":{}}');
});
