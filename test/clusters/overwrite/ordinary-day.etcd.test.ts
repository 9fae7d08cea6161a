// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { settledDifferences } from '../../kit/compare.ts';
import { Pair } from '../../kit/pair.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { outgrowLog, restartSource, shortLog } from '../../replication/snapshot-helpers.ts';

/* A mirror's gate and saves need no operator while the primary keeps its history. */

const release = await binariesFor('3.5.30');
const CLUSTERS = { source: release, destination: release, sourceFlags: shortLog(release) };

async function writeFirstKeys(source: EtcdCluster): Promise<void> {
  for (const key of ['changed', 'deleted', 'last']) await source.etcdctl(['put', key, 'old']);
}

async function leaveBehind(source: EtcdCluster): Promise<void> {
  await source.etcdctl(['put', 'changed', 'new']);
  await source.etcdctl(['del', 'deleted']);
  await outgrowLog(source, release);
}

async function compact({ source }: Pair): Promise<void> {
  const { header } = JSON.parse(await source.etcdctl(['get', 'x', '-w', 'json']));
  await source.etcdctl(['compact', `${header.revision}`]);
}

async function expectOrdinaryCatchUp(pair: Pair, syncer: Syncer): Promise<void> {
  expect(await settledDifferences(pair.source, pair.destination)).toEqual([]);
  const { saves, last_errors } = await syncer.until(
    ({ saves, phase }) => saves !== undefined && phase === 'replicating',
  );
  expect(saves, syncer.output).toMatchObject([{ kind: 'catch-up' }]);
  expect(last_errors.map(({ code }) => code)).not.toContain('STANDBY_OVERWRITTEN');
}

test('a learner without client access catches up by itself', async () => {
  await using pair = await Pair.start({ ...CLUSTERS, isWatched: false });
  const { source, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await writeFirstKeys(source);
  expect(await pair.settledDifferences()).toEqual([]);
  await syncer.kill('SIGTERM');
  await restartSource(source);
  await leaveBehind(source);
  await compact(pair);
  syncer.start(['--source-endpoints=', `--source-peers=${source.members[0]?.peerUrl}`]);
  await expectOrdinaryCatchUp(pair, syncer);
});
