// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ANONYMOUS } from '../../../src/etcd/client/auth-token.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { matchesSource } from '../../../src/replica/rehearsal/base-suppliers.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';

test('a base with a write that the primary has refused does not match it', async () => {
  const programs = await binariesFor('3.6');
  const clusters = await EtcdCluster.startBoth({ programs }, { programs });
  await using primary = clusters[0];
  await using model = clusters[1];
  using client = new EtcdClient({ endpoints: primary.endpoints, tls: undefined, ...ANONYMOUS });
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-base-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const compare = async () => {
    await model.etcdctl(['snapshot', 'save', join(dir, 'base.db')]);
    await using base = await SnapshotFile.open(join(dir, 'base.db'));
    return await matchesSource(base, client);
  };
  for (const command of ['put a 1', 'put b 1', 'del b'])
    for (const cluster of clusters) await cluster.etcdctl(command.split(' '));
  expect(await compare()).toEqual({ is: 'yes' });
  await model.etcdctl(['del', 'a']);
  expect((await compare()).is).toBe('no');
  for (const cluster of clusters) await cluster.etcdctl(['put', 'c', '1']);
  await primary.etcdctl(['put', 'd', '1']);
  expect((await compare()).is).toBe('no');
  await primary.etcdctl(['compact', '6']);
  expect(await compare()).toMatchObject({ is: 'unknown', cause: 'no-evidence' });
});
