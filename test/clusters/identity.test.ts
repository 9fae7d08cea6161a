import { mkdirSync, rmdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Identities } from '../../src/clusters/identity.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { CertificateFolder } from '../kit/certs.ts';

test('a cluster ID that could not be written is written at the next attempt', async () => {
  using folder = new CertificateFolder();
  const dataDir = new DataDir(folder.dir);
  const store = () => Identities.of(dataDir).store('source', ['east:2379'], 0xan);
  mkdirSync(dataDir.clusterIds.path);
  await expect(store()).rejects.toThrow();
  rmdirSync(dataDir.clusterIds.path);
  await store();
  expect(await dataDir.clusterIds.read()).toMatchObject({ source: { cluster_id: 'a' } });
});
