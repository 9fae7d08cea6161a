// @module-tag ci

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { Pair } from '../../../kit/pair.ts';
import { Program } from '../../../kit/program.ts';
import { Folder } from '../../../storage/snapshot/file.ts';
import { checkPair, endpointsOf } from '../../check/run-check.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const both = { source: release, destination: release, isWatched: true };

test('check uses watch revisions as positions, and confirms a missing lease', async () => {
  await using pair = await Pair.start(both);
  await pair.source.etcdctl(['put', 'key', 'x']);
  const lease = /lease (\w+) granted/.exec(
    await pair.source.etcdctl(['lease', 'grant', '900000']),
  )?.[1];
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.destination.etcdctl(['lease', 'revoke', lease ?? '']);
  const { code, report } = await checkPair(pair);
  expect([code, report.first]).toMatchObject([1, [{ kind: 'lease-missing' }]]);
});

test('updates the TTL of a lease that is granted again with the same ID, with or without keys', async () => {
  await using pair = await Pair.start(both);
  const client = new Etcd3({ hosts: [...pair.source.endpoints] });
  const grant = (ID: number, TTL: number) => client.leaseClient.leaseGrant({ ID, TTL });
  const put = () => client.put('key').value('x').lease(1);
  await Promise.all([grant(1, 700), grant(2, 700)]);
  await put();
  pair.syncer.start();
  await pair.syncer.caughtUp();
  // While frozen, the syncer cannot see that the leases were briefly gone.
  process.kill(pair.syncer.pid, 'SIGSTOP');
  for (const ID of [1, 2]) {
    await client.leaseClient.leaseRevoke({ ID });
    await grant(ID, 7_000);
  }
  await put();
  client.close();
  process.kill(pair.syncer.pid, 'SIGCONT');
  for (const id of ['1', '2']) {
    await expect
      .poll(() => pair.destination.etcdctl(['lease', 'timetolive', id]), { timeout: 60_000 })
      .toContain('TTL(7000s)');
  }
  expect(await pair.settledDifferences()).toEqual([]);
});

test('replaces a lease that a killed process left with too short a TTL', async () => {
  await using pair = await Pair.start(both);
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await syncer.kill('SIGKILL');
  for (const [{ endpoints }, TTL] of [
    [destination, 700],
    [source, 7_000],
  ] as const) {
    const client = new Etcd3({ hosts: [...endpoints] });
    await client.leaseClient.leaseGrant({ ID: 1, TTL });
    client.close();
  }
  await source.etcdctl(['put', 'key', 'x', '--lease=1']);
  syncer.start();
  await expect
    .poll(() => destination.etcdctl(['lease', 'timetolive', '1']), { timeout: 60_000 })
    .toContain('TTL(7000s)');
  expect(await pair.settledDifferences()).toEqual([]);
});

test('refuses to bootstrap from a backup older than what the watch has replicated', async () => {
  using folder = new Folder();
  await using pair = await Pair.start(both);
  const { source, destination, syncer } = pair;
  await source.etcdctl(['snapshot', 'save', folder.path('old.db')]);
  await source.etcdctl(['put', 'newer', 'x']);
  syncer.start();
  await syncer.caughtUp();
  await syncer.kill('SIGTERM');
  await using bootstrap = new Program([
    'bootstrap',
    `--snapshot=${folder.path('old.db')}`,
    `--data-dir=${folder.path('data')}`,
    ...endpointsOf(pair),
  ]);
  expect(await bootstrap.exited()).toBe(3);
  expect(bootstrap.stderr).toContain('DEST_CHECKPOINT_FOREIGN');
  expect(await destination.etcdctl(['get', 'newer', '--print-value-only'])).toBe('x\n');
});
