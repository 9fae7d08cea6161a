// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../../kit/binaries.ts';
import { bulkKey, fill } from '../../../kit/bulk.ts';
import type { EtcdCluster } from '../../../kit/cluster.ts';
import { differences, readContents } from '../../../kit/compare.ts';
import { FaultLink } from '../../../kit/fault-link.ts';
import { Pair } from '../../../kit/pair.ts';
import { releasesForLongSuites } from '../../../kit/releases.ts';
import { until } from '../../../kit/until.ts';

const releases = await releasesForLongSuites(1);
const release = await binariesFor('3.5');
const watched = { source: release, destination: release, isWatched: true };
const IN_PAGES = 'reading its keys instead';
const SLOW_BYTES = 1_000_000;

/** Deletes, changes and adds keys at both ends of the range that `fill` wrote, then compacts. */
async function changeAndCompact({ endpoints }: EtcdCluster): Promise<void> {
  const client = new Etcd3({ hosts: endpoints });
  for (const number of [1, 2_998]) {
    await client.delete().key(bulkKey(number));
    await client.put(bulkKey(number + 1)).value('changed');
  }
  const { header } = await client.put('bulk/new').value('x');
  await client.kv.compact({ revision: header.revision, physical: true });
  client.close();
}

test.each(releases)(
  '$version: copies keys, empty leases and users from one database snapshot',
  async programs => {
    await using pair = await Pair.start({ ...watched, source: programs });
    const { source, destination, syncer } = pair;
    const client = new Etcd3({ hosts: source.endpoints });
    await client.leaseClient.leaseGrant({ ID: 7, TTL: 900 });
    await client.leaseClient.leaseGrant({ ID: 8, TTL: 900 });
    await client.put('bound').value('x').lease(8);
    await client.put('changed').value('first');
    await client.put('changed').value('second');
    await client.put('gone').value('x');
    await client.delete().key('gone');
    await client.user('reader').create('a-password');
    client.close();
    syncer.start();
    await syncer.caughtUp();
    const [sourceEndpoints, destinationEndpoints] = [source.endpoints, destination.endpoints];
    expect(
      differences(await readContents(sourceEndpoints), await readContents(destinationEndpoints)),
    ).toEqual([]);
    expect(await destination.etcdctl(['user', 'list'])).toBe('reader\n');
    expect(syncer.output).not.toContain(IN_PAGES);
    // After a restart, the source is recognized from what the snapshot contained.
    await syncer.kill();
    syncer.start();
    expect(await pair.settledDifferences()).toEqual([]);
    expect((await syncer.status()).watch?.comparisons).toBe(0);
  },
);

test('survives a compaction during an initial copy from a database snapshot', async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  await fill({ endpoints: source.endpoints, from: 0, to: 3_000 }, () => 'v'.repeat(1_000));
  await source.etcdctl(['user', 'add', 'reader:a-password']);
  await using slow = await FaultLink.start(source.endpoints[0]);
  slow.set({ bytesPerSecond: SLOW_BYTES });
  syncer.start([`--source-endpoints=${slow.url}`]);
  await syncer.until(({ bootstrap }) => bootstrap?.step === 'saving' && bootstrap.done > 0);
  slow.set({ holds: 'answers' });
  await changeAndCompact(source);
  slow.set({});
  expect(await pair.settledDifferences()).toEqual([]);
  await until(
    async () => (await destination.etcdctl(['user', 'list'])) === 'reader\n',
    'the user to be replicated',
  );
  // Keys whose events were compacted arrive through a comparison, not a second copy.
  const fetched = [...syncer.output.matchAll(/"fetched":(\d+)/g)].map(([, count]) => Number(count));
  expect(fetched.reduce((sum, count) => sum + count)).toBeLessThan(3_100);
});

test('replicates a role change that was the only change while the data directory was lost', async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  await source.etcdctl(['put', 'key', 'x']);
  await source.etcdctl(['role', 'add', 'readers']);
  await source.etcdctl(['role', 'grant-permission', 'readers', 'read', 'key']);
  const isGranted = async (): Promise<boolean> =>
    (await destination.etcdctl(['role', 'get', 'readers'])).includes('key');
  syncer.start();
  await until(isGranted, 'the permission to be granted');
  await syncer.caughtUp();
  await syncer.kill();
  rmSync(syncer.dataDir, { recursive: true });
  await source.etcdctl(['role', 'revoke-permission', 'readers', 'key']);
  syncer.start();
  await until(async () => !(await isGranted()), 'the permission to be revoked');
});
