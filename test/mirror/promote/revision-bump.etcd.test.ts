// @module-tag ci

import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { RevisionBump } from '../../../src/mirror/promote/revision-bump.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { asWriter, UnguardedClient } from '../../kit/unguarded.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

const MIB = 1024 * 1024;

test('a large revision bump does not exhaust the quota of the destination', async () => {
  const flags = [`--quota-backend-bytes=${40 * MIB}`];
  await using cluster = await EtcdCluster.start({ programs: release, flags });
  const client = new UnguardedClient({
    endpoints: cluster.endpoints,
    tls: undefined,
    ownPrefix: 'k' as ByteString,
    user: undefined,
    password: undefined,
  });
  // With this key, each revision takes as much space as a hundred would with a key of usual length.
  const checkpointKey = 'k'.repeat(10_000) as ByteString;
  await client.put({ key: Buffer.from(checkpointKey), value: Buffer.from('v') });
  let progress: readonly number[] = [];
  const bump = new RevisionBump({
    client: client.bulk,
    checkpointKey,
    mayCompact: true,
    onProgress: (...seen) => {
      progress = seen;
    },
    retry: (_, attempt) => attempt(),
    signal: new AbortController().signal,
  });
  const before = await client.range({ key: Buffer.from(checkpointKey) });
  expect(await bump.measure(200)).toBeGreaterThan(0);
  const after = await client.range({ key: Buffer.from(checkpointKey) });
  expect(String(after.header?.revision)).toBe(String(before.header?.revision));
  await bump.raise(asWriter(client), 5_000);
  client.close();
  expect(bump.revision).toBeGreaterThan(5_000);
  expect(progress[0]).toBe(progress[1]);
  expect(await cluster.etcdctl(['alarm', 'list'])).toBe('');
});
