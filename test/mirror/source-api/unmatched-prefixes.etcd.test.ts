// @module-tag ci

import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { checkPrefixes } from '../../../src/mirror/source-api/unmatched-prefixes.ts';
import { Pair } from '../../kit/pair.ts';
import { Program } from '../../kit/program.ts';
import { until } from '../../kit/until.ts';
import { both } from '../../replication/bad-input-helpers.ts';

test.each([
  ['a learner', false],
  ['a watch', true],
])('with %s, preflight and run warn about a prefix without keys', async (_, isWatched) => {
  const prefix = '--prefix=/registry/,/regstry/';
  await using pair = await Pair.start({ ...both, isWatched, syncerArgs: [prefix] });
  const { source, destination, syncer } = pair;
  await source.etcdctl(['put', '/registry/a', '1']);
  const warned = (text: string) => text.match(/--prefix=\S+(?= matches no key)/g);
  syncer.start();
  await until(async () => syncer.output.includes('PREFIX_UNMATCHED'), 'the warning');
  await using preflight = new Program([
    'preflight',
    `--source=${isWatched ? 'watch' : 'raft'}`,
    `--source-endpoints=${source.endpoints.join()}`,
    `--dest-endpoints=${destination.endpoints.join()}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
    `--data-dir=${syncer.dataDir}`,
    '--log-max-size=64MiB',
    prefix,
  ]);
  expect(await preflight.exited(), preflight.stdout).toBe(0);
  expect(warned(preflight.stdout)).toEqual(['--prefix=/regstry/']);
  expect(warned(syncer.output)).toEqual(['--prefix=/regstry/']);
});

test.each<[GivenFlags, string]>([
  [{ prefix: '/dubbo/*' }, 'use --prefix=/dubbo/'],
  [{ prefix: '/dubbo', excludePrefix: '/dubbo/config/*' }, 'use --exclude-prefix=/dubbo/config/'],
  [{ prefix: '/dubbo', excludePrefix: '/config' }, 'outside every --prefix'],
  [{ prefix: '/dubbo/a', excludePrefix: '/dubbo' }, 'excludes all of it'],
])('%j is reported without asking the source', async (flags, text) => {
  expect(await checkPrefixes(loadConfig(flags, {}), 'no client port')).toMatchObject([
    { state: 'warning', code: 'PREFIX_UNMATCHED', text: expect.stringContaining(text) },
  ]);
});

test('a prefix that the source user may not read is not reported as empty', async () => {
  const denied = () => Promise.reject(new SyncerError('SOURCE_PERMISSION', 'permission denied'));
  expect(await checkPrefixes(loadConfig({ prefix: '/a' }, {}), denied)).toMatchObject([
    { state: 'skipped' },
  ]);
});
