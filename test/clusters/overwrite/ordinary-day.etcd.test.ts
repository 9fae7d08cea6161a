// @module-tag ci
// @module-tag data-safety

import { describe, expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { settledDifferences } from '../../kit/compare.ts';
import { Pair } from '../../kit/pair.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { learnerIdAt } from '../../replication/bad-input-helpers.ts';
import { outgrowLog, restartSource, shortLog } from '../../replication/snapshot-helpers.ts';

/* A mirror's gate and saves need no operator while the primary keeps its history. */

const release = await binariesFor('3.5.30');
const CLUSTERS = { source: release, destination: release, sourceFlags: shortLog(release) };

interface Day {
  readonly title: string;
  readonly isWatched?: boolean;
  /** What happens while the service is down. Returns any flags for its next start. */
  readonly meanwhile?: (pair: Pair) => Promise<readonly string[]>;
}

async function removeLearner({ source, syncer }: Pair): Promise<readonly string[]> {
  await source.etcdctl(['member', 'remove', await learnerIdAt(source, syncer.peerUrl)]);
  return [];
}

const DAYS: readonly Day[] = [
  { title: 'a learner that was removed for kubeadm join', meanwhile: removeLearner },

  {
    title: 'a learner without client access',
    meanwhile: async ({ source }) => [
      '--source-endpoints=',
      `--source-peers=${source.members[0]?.peerUrl}`,
    ],
  },
  { title: 'a gap in a watch', isWatched: true },
];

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
  await syncer.until(({ saves, phase }) => saves !== undefined && phase === 'replicating');
  const { saves, last_errors } = await syncer.status();
  expect(saves, syncer.output).toMatchObject([{ kind: 'catch-up' }]);
  expect(last_errors.map(({ code }) => code)).not.toContain('STANDBY_OVERWRITTEN');
}

describe.concurrent('a mirror catches up by itself', () => {
  test.each(DAYS)('after $title', async ({ isWatched = false, meanwhile }) => {
    await using pair = await Pair.start({ ...CLUSTERS, isWatched });
    const { source, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    await writeFirstKeys(source);
    expect(await pair.settledDifferences()).toEqual([]);
    await syncer.kill('SIGTERM');
    await restartSource(source);
    const flags = (await meanwhile?.(pair)) ?? [];
    await leaveBehind(source);
    // The last write that the standby has received is the evidence for a removed learner.
    if (meanwhile !== removeLearner) await compact(pair);
    syncer.start(isWatched || flags.length > 0 ? flags : ['--join']);
    await expectOrdinaryCatchUp(pair, syncer);
  });
});
