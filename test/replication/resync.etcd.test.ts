// @module-tag ci
// @module-tag data-safety

import { describe, expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { MAIN } from '../kit/main-file.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { runCommand } from '../kit/run-command.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { backUp, type Recovery, restoredWith, Supervisor } from './recoveries.ts';

/**
 * Enough time for a busy machine to start several processes and to detect the loss of the source.
 */
const SETTLE_MS = 90_000;

/**
 * Runs a command as an operator would: with both clusters' endpoints, and without a data directory.
 */
async function command(
  { source, destination }: HaPair,
  ...args: readonly string[]
): Promise<string> {
  return await runCommand(process.execPath, [
    MAIN,
    ...args,
    `--source-endpoints=${source.endpoints.join()}`,
    `--dest-endpoints=${destination.endpoints.join()}`,
  ]);
}

/**
 * Writes one round: a key with a constant value, a key that changes, and a new leased key and role.
 */
async function write(source: EtcdCluster, round: string): Promise<void> {
  await source.etcdctl(['put', 'same', 'same']);
  await source.etcdctl(['put', 'changed', round]);
  const granted = await source.etcdctl(['lease', 'grant', '900']);
  const lease = /lease (\w+) granted/.exec(granted)?.[1] ?? 'none';
  await source.etcdctl(['put', `leased/${round}`, round, `--lease=${lease}`]);
  await source.etcdctl(['role', 'add', round]);
}

/** Waits until both an independent client and `check` find the two sides equal. */
async function expectEqual(haPair: HaPair): Promise<void> {
  const { source, destination } = haPair;
  const has = async (cluster: EtcdCluster) => await cluster.etcdctl(['get', 'changed']);
  await until(
    async () => (await has(destination)) === (await has(source)),
    'replication to resume',
    SETTLE_MS,
  );
  expect(await haPair.settledDifferences(SETTLE_MS)).toEqual([]);
  await until(async () => (await command(haPair, 'check')).includes('No differences'), 'check');
  expect(await destination.etcdctl(['role', 'list'])).toBe(await source.etcdctl(['role', 'list']));
}

/**
 * Makes the source lose some writes, and asserts that replication stops until an operator decides.
 */
async function loseSource(haPair: HaPair, accident: Recovery): Promise<void> {
  const { source, destination } = haPair;
  const active = haPair.at(0);
  await write(source, 'before');
  const backup = await backUp(source);
  await write(source, 'lost');
  expect(await haPair.settledDifferences()).toEqual([]);
  const before = await destination.etcdctl(['get', '--prefix', 'leased/']);
  await accident(source, backup);
  await until(() => hasDiverged(active), 'etcd-syncer to exit with the divergence', SETTLE_MS);
  await source.ready();
  await write(source, 'after');
  // Restarts are refused too, however much the source has written since.
  const { length } = active.output;
  const again = /"code":"(SOURCE_HISTORY_DIVERGED|SOURCE_CLUSTER_MISMATCH)"/;
  await until(
    () => again.test(active.output.slice(length)),
    'the restart to be refused',
    SETTLE_MS,
  );
  expect(await destination.etcdctl(['get', '--prefix', 'leased/'])).toBe(before);
}

const hasDiverged = ({ output }: Syncer): boolean =>
  /\n(SOURCE_HISTORY_DIVERGED|SOURCE_CLUSTER_MISMATCH): /.test(output);

describe.each((await releasesForLongSuites(1)).map(release => [release.version, release] as const))(
  'etcd %s',
  { timeout: 300_000 },
  (_, release) => {
    test('one command resumes replication from a source that was restored', async () => {
      await using haPair = await HaPair.start({ source: release, destination: release, count: 1 });
      await using _ = new Supervisor(haPair.at(0));
      await haPair.at(0).caughtUp(SETTLE_MS);
      await loseSource(haPair, restoredWith(release));
      await command(haPair, 'resync');
      await write(haPair.source, 'last');
      await expectEqual(haPair);
    });
  },
);
