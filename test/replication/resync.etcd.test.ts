import { describe, expect, test } from 'vitest';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { longTest } from '../kit/long.ts';
import { MAIN } from '../kit/main-file.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { isWarm, Replicas } from '../kit/replicas.ts';
import { runCommand } from '../kit/run-command.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { accidentsOf, backUp, type Lost, Supervisor } from './accidents.ts';

/**
 * Enough time for a busy machine to start several processes and to detect the loss of the source.
 */
const SETTLE_MS = 90_000;

/**
 * Runs a command as an operator would: with both clusters' endpoints, and without a data directory.
 */
async function command(
  { source, destination }: Replicas,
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
async function expectEqual(replicas: Replicas): Promise<void> {
  const { source, destination } = replicas;
  const has = async (cluster: EtcdCluster) => await cluster.etcdctl(['get', 'changed']);
  await until(async () => (await has(destination)) === (await has(source)), 'replication to resume', SETTLE_MS);
  expect(await replicas.settledDifferences(SETTLE_MS)).toEqual([]);
  await until(async () => (await command(replicas, 'check')).includes('Nothing differs'), 'check');
  expect(await destination.etcdctl(['role', 'list'])).toBe(await source.etcdctl(['role', 'list']));
}

/**
 * Makes the source lose some writes, and asserts that replication stops until an operator decides.
 */
async function loseSource(replicas: Replicas, { accident, isUnnoticed }: Lost): Promise<void> {
  const { source, destination } = replicas;
  const writer = replicas.at(0);
  await write(source, 'before');
  const backup = await backUp(source);
  await write(source, 'lost');
  expect(await replicas.settledDifferences()).toEqual([]);
  const before = await destination.etcdctl(['get', '--prefix', 'leased/']);
  await accident(source, backup);
  if (isUnnoticed === true) return;
  await until(() => hasEnded(writer), 'etcd-syncer to exit with the divergence', SETTLE_MS);
  await source.ready();
  await write(source, 'after');
  // Restarts are refused too, however much the source has written since.
  const { length } = writer.output;
  const again = /"code":"(SOURCE_HISTORY_DIVERGED|SOURCE_CLUSTER_MISMATCH)"/;
  await until(() => again.test(writer.output.slice(length)), 'the restart to be refused', SETTLE_MS);
  expect(await destination.etcdctl(['get', '--prefix', 'leased/'])).toBe(before);
}

const hasEnded = ({ output }: Syncer): boolean =>
  /\n(SOURCE_HISTORY_DIVERGED|SOURCE_CLUSTER_MISMATCH): /.test(output);

async function startOf(release: EtcdBinaries, count: number): Promise<Replicas> {
  return await Replicas.start({ source: release, destination: release, count });
}

describe.each((await releasesForLongSuites(1)).map(release => [release.version, release] as const))(
  'etcd %s',
  { timeout: 300_000 },
  (_, release) => {
    const [restored, ...others] = accidentsOf(release);
    if (restored === undefined) throw new Error('no recovery case');

    test('one command resumes replication from a restored source, also for an instance that returns later', async () => {
      await using replicas = await startOf(release, 2);
      const [writer, standby] = [replicas.at(0), replicas.at(1)];
      await using supervisor = new Supervisor(writer);
      await writer.caughtUp(SETTLE_MS);
      standby.start();
      await standby.until(isWarm, SETTLE_MS);
      await standby.kill('SIGTERM');
      await loseSource(replicas, restored);
      expect(await command(replicas, 'resync', '--dry-run')).toContain('Nothing was changed');
      expect(await command(replicas, 'resync')).toContain('begins anew by itself');
      await expectEqual(replicas);
      await expect(command(replicas, 'resync')).rejects.toThrow('RESYNC_NOT_NEEDED');
      // Its log and state belong to the old history, so it must not use them, whether passive or
      // active.
      standby.start();
      await standby.until(isWarm, SETTLE_MS);
      expect(standby.output).toContain('HISTORY_SUPERSEDED');
      await supervisor[Symbol.asyncDispose]();
      await write(replicas.source, 'taken-over');
      await expectEqual(replicas);
      // Force a resync twice while the instance is healthy, then kill it midway.
      await command(replicas, 'resync', '--force');
      expect(await command(replicas, 'resync', '--force')).toContain('still to be done');
      await standby.kill();
      standby.start();
      await write(replicas.source, 'forced');
      await expectEqual(replicas);
    });

    longTest.each(others.map(lost => [lost.how, lost] as const))(
      'one command resumes replication from a source that was %s',
      async (_how, lost) => {
        await using replicas = await startOf(release, 1);
        await using _ = new Supervisor(replicas.at(0));
        await replicas.at(0).caughtUp(SETTLE_MS);
        await loseSource(replicas, lost);
        await command(replicas, 'resync', ...(lost.isUnnoticed === true ? ['--force'] : []));
        await write(replicas.source, 'last');
        await expectEqual(replicas);
      },
    );
  },
);
