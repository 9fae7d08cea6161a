// @module-tag nightly
// @module-tag other-release

import { describe, expect, test, vi } from 'vitest';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { availableReleases } from '../kit/binaries.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';

vi.setConfig({ testTimeout: 300_000 });

const releases = await availableReleases();
const newestOf = (minor: string): EtcdBinaries | undefined =>
  releases.filter(release => release.line === minor).at(-1);

const steps = (
  [
    ['3.4', '3.5'],
    ['3.5', '3.6'],
    ['3.6', '3.7'],
  ] as const
).flatMap(([from, to]) => {
  const [older, newer] = [newestOf(from), newestOf(to)];
  return older === undefined || newer === undefined ? [] : [{ from, to, older, newer }];
});

/** Upgrades one member at a time, as etcd's upgrade guide describes. */
async function upgrade(cluster: EtcdCluster, { etcd, line }: EtcdBinaries): Promise<void> {
  for (const member of cluster.members) {
    await member.stop();
    member.setProgram(etcd);
    member.start();
    await until(async () => {
      await cluster.etcdctl(['endpoint', 'health']);
      return true;
    }, `the cluster to be healthy after restarting ${member.name}`);
  }
  await until(async () => {
    const response = await fetch(`${cluster.endpoints[0]}/version`);
    const { etcdcluster } = (await response.json()) as { etcdcluster: string };
    return etcdcluster === `${line}.0`;
  }, 'the upgrade to finish');
}

describe.each(steps)('from $from to $to', ({ older, newer }) => {
  test('replication survives a rolling upgrade under load, of the destination and then the source', async () => {
    await using pair = await Pair.start({ source: older, destination: older, sourceSize: 3 });
    const { source, destination, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    await using load = new Load({
      endpoints: source.endpoints,
      seed: 1,
      workers: 2,
      pauseMs: PAUSE_MS,
    });
    try {
      await upgrade(destination, newer);
      await upgrade(source, newer);
      await until(async () => {
        const known = (await new DataDir(syncer.dataDir).sourceVersions.read())?.now;
        return (
          known !== undefined &&
          known.length > 0 &&
          known.every(version => version === newer.version)
        );
      }, "the source's new version to be recorded");
    } finally {
      await load.stop();
    }
    expect(load.done).toBeGreaterThan(50);
    expect(await pair.settledDifferences()).toEqual([]);
    // The same learner and log were used throughout.
    expect(syncer.output).not.toContain('received a snapshot');
    expect(syncer.output.split('joined the primary as a learner')).toHaveLength(2);
  });
});

const [old, middle, last] = ['3.5', '3.6', '3.7'].map(newestOf);
if (old !== undefined && middle !== undefined && last !== undefined) {
  test('a failover applies buffered entries that were written two minor versions ago', async () => {
    await using setup = await PromotePair.start({
      source: old,
      destination: last,
      // A 3.7 member would crash if it had to replay an entry from 3.5.
      sourceFlags: ['--snapshot-count=10'],
    });
    const { source, destination, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    await destination.members[0]?.stop();
    await source.etcdctl(['put', 'first', 'write']);
    // Members up to 3.5 publish their attributes with a request that 3.7 no longer supports.
    for (const release of [old, middle, last]) {
      await upgrade(source, release);
      for (let i = 0; i < 20; i += 1) await source.etcdctl(['put', 'last', release.line]);
    }
    await syncer.until(({ positions }) => (positions.durable ?? 0) >= positions.committed);
    await until(
      async () =>
        (await new DataDir(syncer.dataDir).sourceVersions.read())?.now.join() === last.version,
      'the new version to be recorded',
    );
    await syncer.kill('SIGKILL');
    await source.members[0]?.stop('SIGKILL');
    destination.members[0]?.start();
    await destination.ready();
    expect(await setup.promote(['--accept-loss'])).toMatchObject({ code: 0 });
    expect(await destination.etcdctl(['get', 'last', '--print-value-only'])).toBe('3.7\n');
  });
}
