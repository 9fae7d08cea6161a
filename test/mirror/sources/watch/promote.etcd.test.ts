// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { PromotePair } from '../../../kit/promote-pair.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const watched = { source: release, destination: release, isWatched: true };
/** Longer than a response from the source counts as fresh. */
const STALE_MS = 13_000;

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

nightlyTest('further-case')(
  'a slow promotion, as with --check, still sees an idle source as idle',
  async () => {
    await using setup = await PromotePair.start(watched);
    const { source, destination, syncer } = setup.pair;
    await source.etcdctl(['put', 'key', 'x']);
    syncer.start();
    await syncer.caughtUp();
    const promoting = setup.promote(['--source=watch']);
    await syncer.until(({ promotion }) => promotion !== undefined);
    destination.members[0]?.signal('SIGSTOP');
    await sleep(STALE_MS);
    destination.members[0]?.signal('SIGCONT');
    expect(await promoting).toMatchObject({ code: 0, status: { step: 'done', complete: true } });
  },
);

test.each([
  ['through the running process', true],
  ['offline, from the data already received', false],
])('fails over from a dead source %s', async (_, isRunning) => {
  await using setup = await PromotePair.start(watched);
  const { source, destination, syncer } = setup.pair;
  syncer.start();
  await syncer.caughtUp();
  await destination.members[0]?.stop('SIGKILL');
  for (let i = 0; i < 20; i += 1) await source.etcdctl(['put', `key/${i}`, 'x']);
  await syncer.until(({ positions }) => positions.durable >= 21);
  await source.members[0]?.stop('SIGKILL');
  if (!isRunning) await syncer.kill('SIGKILL');
  destination.members[0]?.start();
  await destination.ready();
  const refused = await setup.promote(['--source=watch']);
  expect(refused.code).not.toBe(0);
  const { code, status } = await setup.promote(['--source=watch', '--accept-loss']);
  expect(code).toBe(0);
  expect(status).toMatchObject({ step: 'done' });
  const keys = await destination.etcdctl(['get', 'key/', '--prefix', '--keys-only']);
  expect(keys.split('\n').filter(line => line !== '')).toHaveLength(20);
});
