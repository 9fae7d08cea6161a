// @module-tag ci

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { destinationCluster } from '../../../src/clusters/cluster.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { Pipeline } from '../../../src/mirror/pipeline/pipeline.ts';
import { closeLocalState, openLocalState } from '../../../src/storage/data-dir/storage.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { until } from '../../kit/until.ts';
import { NOOP_CLUSTER, NoopSource } from '../source-api/noop-source.ts';

const programs = await binariesFor('3.5');
const logger = createLogger({ level: 'silent', format: 'json' });

/** Runs a pipeline on a new data directory until `work` is done. Rejects if the pipeline fails. */
async function replicate(
  { endpoints }: EtcdCluster,
  work: (source: NoopSource, pipeline: Pipeline) => Promise<void>,
): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-pipeline-'));
  const config = loadConfig({ dataDir, destEndpoints: endpoints }, {});
  const storage = await openLocalState(config.dataDir, NOOP_CLUSTER, 'watch');
  const client = await destinationCluster({ config, environment: {}, logger }).connect();
  const metrics = new Metrics();
  const errors = new ErrorLog(logger, metrics);
  const pipeline = new Pipeline(
    { config, environment: {}, logger, metrics, errors },
    {
      client,
      source: { storage, openStream: consumer => new NoopSource(storage.state, consumer) },
      refuseReversed: async () => undefined,
    },
  );
  const source = pipeline.source as NoopSource;
  try {
    const running = pipeline.run(new AbortController().signal);
    await Promise.all([running, work(source, pipeline).finally(() => pipeline.stop())]);
  } finally {
    client.close();
    metrics.close();
    await closeLocalState(storage);
    rmSync(dataDir, { recursive: true, force: true });
  }
  expect(source.isStopped).toBe(true);
}

test('does not rewrite entries that the source delivers again', async () => {
  await using destination = await EtcdCluster.start({ programs });
  for (const puts of [['a=1'], ['a=1', 'b=2']]) {
    await replicate(destination, async (source, pipeline) => {
      source.commit(...puts);
      await until(() => pipeline.phase === 'replicating', 'all entries');
    });
  }
  expect(await destination.etcdctl(['get', 'a', 'c'])).toBe('a\n1\nb\n2\n');
  expect(await destination.etcdctl(['get', 'a', '-w', 'fields'])).toContain('"Version" : 1\n');
});

test('a new ZooKeeper epoch does not count as four billion confirmed entries', async () => {
  await using destination = await EtcdCluster.start({ programs });
  await replicate(destination, async (source, pipeline) => {
    source.commit('a=1');
    await until(() => pipeline.confirmed === 1, 'the first entry');
    source.nextIndex = 2 ** 32 + 1;
    source.commit('a=2');
    await until(() => pipeline.confirmed > 1, 'the entry of the next epoch');
    expect(pipeline.confirmedEntries).toBe(2);
  });
});

test('a frozen pipeline applies no further entries', async () => {
  await using destination = await EtcdCluster.start({ programs });
  await replicate(destination, async (source, pipeline) => {
    source.commit('a=1');
    await until(() => pipeline.confirmed === 1, 'the first entry');
    await pipeline.freeze();
    source.commit('a=2');
  });
  expect(await destination.etcdctl(['get', 'a'])).toBe('a\n1\n');
});

test("stops with the source's error and deletes no keys", async () => {
  await using destination = await EtcdCluster.start({ programs });
  const failure = new SyncerError('SOURCE_PERMISSION', 'no right');
  const running = replicate(destination, async (source, pipeline) => {
    source.commit('a=1');
    await until(() => pipeline.confirmed === 1, 'the first entry');
    source.fail(failure);
  });
  await expect(running).rejects.toBe(failure);
  expect(await destination.etcdctl(['get', 'a'])).toBe('a\n1\n');
});
