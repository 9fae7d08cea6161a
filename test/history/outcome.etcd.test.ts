// @module-tag ci
// @module-tag data-safety

import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { fail, run, succeed, write } from './commands.ts';
import { put, Recording } from './recording.ts';

const programs = await binariesFor('3.6');

test('restore defaults to the latest revision', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const dir = dirname(cluster.members[0]?.dataDir ?? '');
  const input = ['--from-cluster', `--endpoints=${cluster.endpoints}`, `--work-dir=${dir}`];
  const revision = await write(cluster, 'put', '/a', 'good');
  const out = `--out=${join(dir, 'restored.db')}`;
  expect(JSON.parse(await succeed('restore', ...input, out, '--json'))).toMatchObject({
    revision,
    keys: 1,
  });
});

test('by default, restore settles for the last revision before a gap', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a')]);
  await recording.log.reset({ index: 50, term: 1 });
  await recording.append([put('b')]);
  await recording.close();
  const { path } = recording.dataDir;
  const restore = ['restore', `--data-dir=${path}`, `--out=${join(path, 'restored.db')}`];
  expect(await fail(...restore, '--revision=latest')).toMatch(/HISTORY_RANGE: .*--timeline=/);
  const { code, stderr } = await run(...restore);
  expect([code, stderr]).toEqual([0, expect.stringContaining('after revision 2 are missing')]);
});
