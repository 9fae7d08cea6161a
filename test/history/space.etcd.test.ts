// @module-tag nightly
// @module-tag large-size

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { fill } from '../kit/bulk.ts';
import { Pair } from '../kit/pair.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { until } from '../kit/until.ts';
import { listed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');

test('the history gives way to its limit and to a full disk, says so, and comes back', {
  tags: ['tmpfs'],
}, async () => {
  using disk = SmallDisk.mount(1_500);
  await using pair = await Pair.start({
    source: programs,
    destination: programs,
    syncerArgs: ['--history-retention=1h', '--log-max-size=4MiB'],
    syncerOptions: { dataDir: disk.dataDir },
  });
  const { source, syncer } = pair;
  syncer.start();
  await untilRecorded(syncer);
  await until(
    async () => {
      await fill({ endpoints: source.endpoints, from: 0, to: 100 }, () => 'x'.repeat(2_000));
      await source.etcdctl(['compact', `${await write(source, 'get', 'any')}`]);
      return syncer.output.includes('because it exceeded --log-max-size');
    },
    'the limit',
    120_000,
  );

  disk.resize(20);
  await syncer.until(
    ({ history }) => history?.windows.length === 0 && /nearly full/.test(`${history.problem}`),
  );
  expect(await syncer.get('/metrics')).toContain('etcd_syncer_history_problem 1');
  await write(source, 'put', 'unrecorded', 'x');
  expect(await pair.settledDifferences()).toEqual([]);

  disk.resize(1_500);
  await untilRecorded(syncer);
  const revision = await write(source, 'del', 'unrecorded');
  await untilRecorded(syncer);
  expect(await listed(`--data-dir=${syncer.dataDir}`, `--revisions=${revision}`)).toContainEqual(
    expect.objectContaining({ type: 'delete', key: 'unrecorded' }),
  );
});
