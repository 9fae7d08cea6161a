// @module-tag nightly
// @module-tag large-size
// @module-tag sites

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { fill } from '../kit/bulk.ts';
import { settledDifferences } from '../kit/compare.ts';
import { randomValue, registryValue } from '../kit/registry-values.ts';
import { SitePair, type SitePairOptions } from '../kit/sites/site-pair.ts';
import { until } from '../kit/until.ts';
import { outgrowLog, shortLog } from './snapshot-helpers.ts';

const programs = await binariesFor('3.6');
const [KEYS, VALUE_BYTES] = [8_000, 3_000];
const json = (number: number): string => String(registryValue(number, VALUE_BYTES));

async function startFilled(options: SitePairOptions, value = json): Promise<SitePair> {
  const pair = await SitePair.start({ programs, ...options });
  await fill({ endpoints: pair.source.endpoints, from: 0, to: KEYS }, value);
  await outgrowLog(pair.source, programs);
  await pair.sites.line.limitRate(10);
  return pair;
}

test.for<[string, SitePairOptions]>([
  ["the leader's snapshot", { configuration: 'raft', sourceFlags: shortLog(programs) }],
  ["the leader's whole log", { configuration: 'raft', sourceSize: 3 }],
  ["replica mode's seed", { configuration: 'replica' }],
  ["the watch source's database", { configuration: 'watch' }],
  ["the watch source's pages", { configuration: 'watch', syncerArgs: ['--prefix=bulk/'] }],
])('a slow line carries less than the data for %s', async ([, options]) => {
  await using pair = await startFilled(options);
  pair.syncer.start();
  await pair.syncer.caughtUp(120_000);
  const last = await pair.destination.etcdctl(['get', `bulk/0000${KEYS - 1}`]);
  expect(last).toContain(json(KEYS - 1));
  expect(pair.sites.line.bytesFrom('a')).toBeLessThan(0.6 * KEYS * VALUE_BYTES);
});

test('a download on a dead connection is repeated', { timeout: 300_000 }, async () => {
  const sourceFlags = shortLog(programs);
  const hex = (number: number): string => randomValue(number, VALUE_BYTES / 2).toString('hex');
  const syncerArgs = ['--compression=on'];
  await using pair = await startFilled({ configuration: 'raft', sourceFlags, syncerArgs }, hex);
  const { sites, syncer } = pair;
  syncer.start();
  await until(() => sites.line.bytesFrom('a') > 6_000_000, 'the download');
  await sites.b.resetFirewall();
  await sites.line.limitRate(100);
  await syncer.caughtUp(200_000);
  expect(await settledDifferences(pair.source, pair.destination)).toEqual([]);
});
