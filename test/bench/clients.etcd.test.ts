// @module-tag ci

import { expect, test } from 'vitest';
import { loadInBulk } from '../../bench/bulk-load.ts';
import { expectSameKeys } from '../../bench/compare.ts';
import { kubernetesWorkload, REGISTRY } from '../../bench/kubernetes-workload.ts';
import { fill } from '../../bench/measure-catch-up.ts';
import { PipelinedCalls } from '../../bench/pipelined-calls.ts';
import { benchKey, RawClient } from '../../bench/raw-client.ts';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';

const programs = (await availableReleases()).at(-1);
if (programs === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

test('the comparison reads all pages, and ignores only checkpoints', async () => {
  const clusters = await EtcdCluster.startBoth({ programs }, { programs });
  await using source = clusters[0];
  await using copy = clusters[1];
  const compare = () => expectSameKeys(source.endpoints[0] ?? '', copy.endpoints[0] ?? '');
  for (const cluster of clusters) await loadInBulk(cluster, 200, 32);
  await copy.etcdctl(['put', '__etcd_syncer__/1', 'checkpoint']);
  await compare();
  await copy.etcdctl(['put', benchKey(199), 'changed']);
  await expect(compare()).rejects.toThrow(`${benchKey(199)} has another value`);
});

test('pipelined calls write the Kubernetes load, and report a rejected request', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  using client = new RawClient(cluster, PipelinedCalls);
  const workload = kubernetesWorkload(200);
  await fill(await workload(client), { entries: 200, workload });
  expect(await client.count(REGISTRY)).toBeGreaterThan(3_000);
  expect(await cluster.etcdctl(['lease', 'list'])).toContain('found 1 leases');
  // The load has already compacted this revision.
  await expect(client.compact(2)).rejects.toThrow('etcd has rejected a request');
});
