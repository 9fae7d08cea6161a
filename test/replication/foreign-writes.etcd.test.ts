// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.6');
const isGood = ({ verdict }: Status) => verdict?.state === 'good';
const hasChanged = (count: number) => (status: Status) =>
  status.audit?.changed_keys === count && status.verdict?.code === 'CHECK_DIFFERENT';

test("the verdict notices a change to a replicated key, and not another writer's own", async () => {
  await using a = await EtcdCluster.start({ programs });
  await using b = await EtcdCluster.start({ programs });
  const clusters = [`--source-endpoints=${a.endpoints}`, `--dest-endpoints=${b.endpoints}`];
  const options = [...clusters, '--join', '--prefix=app/', '--dest-prefix=copy/'];
  await using syncer = await Syncer.create(options);
  syncer.start();
  await syncer.until(({ verdict }) => verdict?.code === 'PREFIX_UNMATCHED');
  for (const key of ['app/1', 'app/2', 'app/3']) await a.etcdctl(['put', key, 'a']);
  await until(async () => (await b.etcdctl(['get', 'copy/3'])) !== '', 'the keys');
  await syncer.until(isGood);

  await b.etcdctl(['put', 'copy/own', 'b']);
  await b.etcdctl(['put', 'copy/1', 'a']);
  await b.etcdctl(['put', 'copy/2', 'b']);
  const reached = await syncer.until(hasChanged(1));
  expect(reached.audit?.examples).toEqual(['copy/2']);
  await a.etcdctl(['put', 'app/2', 'again']);
  await syncer.until(isGood);

  // Nothing is left of a deletion that was compacted while etcd-syncer was stopped.
  await syncer.kill();
  await b.etcdctl(['del', 'copy/3']);
  const { header } = JSON.parse(await b.etcdctl(['put', 'other', 'b', '--write-out=json']));
  await b.etcdctl(['compact', String(header.revision)]);
  syncer.start();
  await syncer.until(hasChanged(1));
  await a.etcdctl(['put', 'app/4', 'a']);
  await until(async () => (await b.etcdctl(['get', 'copy/4'])) !== '', 'a later checkpoint');
  await syncer.kill();
  syncer.start();
  await syncer.until(hasChanged(1));

  const run = (...args: string[]) =>
    new Program([...args, ...options, `--data-dir=${syncer.dataDir}`]);
  const dryRun = run('promote', '--dry-run');
  await dryRun.exited();
  expect(dryRun.stdout).toContain('"copy/3"');
  await run('check', '--repair', '--yes').exited();
  await syncer.until(isGood);
}, 300_000);
