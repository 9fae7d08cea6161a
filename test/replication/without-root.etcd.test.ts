// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { atNight } from '../kit/nightly.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';
import { waitForValue } from './bad-input-helpers.ts';

const all = await availableReleases();
/** The default release requires the root role for both compaction and Status. */
const releases = atNight('other-release', all) ?? all.filter(({ version }) => version === '3.5.30');
const COMPACTION_NEEDS_ROOT = /^3\.(5\.30|6\.14|7\.)/;

test.each(releases)(
  '$version with a destination user that is not root: missing permissions block a promotion early, and the rest works',
  async programs => {
    const isRefused = COMPACTION_NEEDS_ROOT.test(programs.version);
    await using promotion = await PromotePair.start({
      source: programs,
      destination: programs,
      syncerArgs: ['--dest-user=writer', '--auth=skip'],
      syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: 'writer-password' } },
    });
    const { source, destination, syncer } = promotion.pair;
    for (const args of [
      ['user', 'add', 'root:root-password'],
      ['user', 'grant-role', 'root', 'root'],
      ['role', 'add', 'all-keys'],
      ['role', 'grant-permission', 'all-keys', 'readwrite', '', '--from-key'],
      ['user', 'add', 'writer:writer-password'],
      ['user', 'grant-role', 'writer', 'all-keys'],
      ['auth', 'enable'],
    ]) {
      await destination.etcdctl(args).catch(async error => {
        // Only some releases have a built-in root role.
        if (!String(error).includes('role name not found')) throw error;
        await destination.etcdctl(['role', 'add', 'root']);
        await destination.etcdctl(args);
      });
    }
    destination.ctlFlags = ['--user=root:root-password'];
    syncer.start();
    await syncer.caughtUp();
    await source.etcdctl(['lease', 'grant', '600']);
    await source.etcdctl(['put', 'a', '1']);
    await source.etcdctl(['put', 'a', '2']);
    await waitForValue(destination, 'a', '2');
    await source.etcdctl(['compaction', '3']);
    await source.etcdctl(['put', 'a', '3']);
    await waitForValue(destination, 'a', '3');
    const codes = async () => (await syncer.status()).last_errors.map(({ code }) => code);
    if (isRefused) {
      await until(
        async () => (await codes()).includes('DEST_NOT_COMPACTED'),
        'DEST_NOT_COMPACTED to be reported',
      );
    }

    const flags = ['--dest-user=writer', '--auth=skip', '--bump-revision=50'];
    const dry = await promotion.promote([...flags, '--dry-run']);
    const hindrances = isRefused ? [{ code: 'DEST_PERMISSION' }] : [];
    expect(dry.status).toMatchObject({ ready: !isRefused, hindrances });
    if (isRefused) {
      const { code, status } = await promotion.promote(flags);
      expect([code, status.step, status.promoted_at]).toEqual([3, 'refused', undefined]);
      await source.etcdctl(['put', 'a', 'replication goes on']);
      await waitForValue(destination, 'a', 'replication goes on');
    }
    const { code, status } = await promotion.promote(isRefused ? flags.slice(0, 2) : flags);
    expect([code, status.step, status.error]).toEqual([0, 'done', undefined]);
  },
  180_000,
);
