// @module-tag ci

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

test('after the documented manual promotion, no instance writes to the destination when the source is back', async () => {
  await using pair = await Pair.start({ source: release, destination: release });
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await source.etcdctl(['put', 'key', 'of the source']);
  expect(await pair.settledDifferences()).toEqual([]);
  await syncer.kill('SIGTERM');
  const found = await destination.etcdctl(['get', '__etcd_syncer__/', '--prefix', '--keys-only']);
  await destination.etcdctl(['put', found.trim(), 'used by hand']);
  await destination.etcdctl(['put', 'key', 'of a client']);
  await destination.etcdctl(['put', 'new', 'of a client']);
  await source.etcdctl(['put', 'key', 'of the source again']);

  for (const keepsDataDir of [true, false]) {
    for (const mode of ['refuse', 'merge', 'prune']) {
      if (!keepsDataDir) rmSync(syncer.dataDir, { recursive: true, force: true });
      syncer.output = '';
      syncer.start(['--join', `--on-nonempty=${mode}`]);
      expect(await syncer.exited(), syncer.output).toBe(3);
      expect(syncer.output).toContain('DEST_CHECKPOINT_FORMAT');
    }
  }
  for (const key of ['key', 'new']) {
    const value = await destination.etcdctl(['get', key, '--print-value-only']);
    expect(value).toBe('of a client\n');
  }
});
