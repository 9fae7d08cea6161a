// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { PromotePair } from '../../../kit/promote-pair.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const watched = { source: release, destination: release, isWatched: true };

test('a switchover replicates all earlier writes and no later ones', async () => {
  await using setup = await PromotePair.start(watched);
  const { source, destination, syncer } = setup.pair;
  syncer.start();
  await syncer.caughtUp();
  for (let i = 0; i < 20; i += 1) await source.etcdctl(['put', `key/${i}`, 'x']);
  // These changes produce no watch events.
  await source.etcdctl(['user', 'add', 'last:secret']);
  await source.etcdctl(['lease', 'grant', '3600']);
  const { code, status } = await setup.promote(['--source=watch']);
  expect(code).toBe(0);
  expect(await destination.etcdctl(['user', 'list'])).toBe('last\n');
  expect(await destination.etcdctl(['lease', 'list'])).toContain('found 1 leases');
  expect(status).toMatchObject({ step: 'done', complete: true });
  await source.etcdctl(['put', 'key/late', 'x']);
  const keys = await destination.etcdctl(['get', 'key/', '--prefix', '--keys-only']);
  expect(keys.split('\n').filter(line => line !== '')).toHaveLength(20);
  await syncer.kill('SIGTERM');
  syncer.start();
  expect(await syncer.exited()).toBe(3);
  expect(syncer.output).toContain('DEST_PROMOTED');
});
