// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { Pair } from '../../../kit/pair.ts';
import { until } from '../../../kit/until.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const both = { source: release, destination: release };

test('copies an added prefix and leaves existing data untouched', async () => {
  await using pair = await Pair.start({ ...both, isWatched: true, syncerArgs: ['--prefix=/a/'] });
  const { source, destination, syncer } = pair;
  for (const key of ['/a/1', '/b/1', '/c/1']) await source.etcdctl(['put', key, 'x']);
  await source.etcdctl(['role', 'add', 'readers']);
  syncer.start();
  await syncer.caughtUp();
  await until(
    async () => (await destination.etcdctl(['role', 'list'])) !== '',
    'the role to be replicated',
  );
  const authStatus = await destination.etcdctl(['auth', 'status']);
  await syncer.kill();
  syncer.start(['--prefix=/a/,/b/', '--on-nonempty=merge']);
  await syncer.caughtUp();
  await source.etcdctl(['put', '/b/2', 'x']);
  const keys = async (): Promise<string> =>
    await destination.etcdctl(['get', '/', '--prefix', '--keys-only']);
  await syncer.until(({ lag, positions }) => lag.entries === 0 && positions.confirmed >= 5);
  expect((await keys()).split('\n').filter(line => line !== '')).toEqual(['/a/1', '/b/1', '/b/2']);
  // The auth revision would change if a role were deleted and added again.
  expect(await destination.etcdctl(['auth', 'status'])).toBe(authStatus);
});
