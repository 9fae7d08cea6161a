// @module-tag ci
// @module-tag data-safety

import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import type { ErrorCode } from '../../src/base/errors/error-codes.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { promoteLearner } from '../kit/promoted-learner.ts';
import { Syncer } from '../kit/syncer.ts';
import { both, expectReported, release, waitForValue } from './bad-input-helpers.ts';

/** Extracts the etcdctl arguments that an error message suggests. */
function commandIn(output: string): string[] {
  const [, command = ''] = /run: etcdctl ([^"\n]+)/.exec(output) ?? [];
  return command.split(' ');
}

test('--join adds no learner while replication cannot start, and adds one as soon as it can', async () => {
  await using source = await EtcdCluster.start({ programs: release });
  await using destination = await EtcdCluster.start({ programs: release });
  await using syncer = await Syncer.create([
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    '--join',
  ]);
  const before = await source.etcdctl(['member', 'list']);
  const expectNoLearner = async (why: string): Promise<void> =>
    expect(await source.etcdctl(['member', 'list']), why).toBe(before);
  const holder = createServer();
  const port = await freePort();
  await new Promise<void>(resolve => holder.listen(port, '127.0.0.1', () => resolve()));
  await destination.etcdctl(['put', 'foreign', 'value']);
  for (const [code, ...flags] of [
    ['LISTEN_FAILED', `--listen-peer-urls=http://127.0.0.1:${port}`],
    ['DEST_NOT_EMPTY'],
    ['SAME_CLUSTER', `--dest-endpoints=${source.endpoints[0]}`],
    ['DEST_LIMITS', '--on-nonempty=merge', '--max-txn-ops=500'],
  ] as readonly (readonly [ErrorCode, ...string[]])[]) {
    syncer.output = '';
    syncer.start(flags);
    await syncer.exited();
    expect(syncer.output).toContain(`\n${code}: `);
    await expectNoLearner(code);
  }
  await new Promise<void>(resolve => holder.close(() => resolve()));
  await using bootstrap = new Program([
    'bootstrap',
    '--from-source',
    '--join',
    '--snapshot-out=/nowhere/backup.db',
    `--source-endpoints=${source.endpoints[0]}`,
    `--dest-endpoints=${destination.endpoints[0]}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--data-dir=${syncer.dataDir}`,
  ]);
  expect(await bootstrap.exited()).toBe(3);
  expect(bootstrap.stderr).toContain('SNAPSHOT_WRITE');
  await expectNoLearner('a backup that cannot be written');
  await destination.members[0]?.stop();
  syncer.output = '';
  syncer.start(['--on-nonempty=merge']);
  await expectReported(syncer, 'DEST_UNREACHABLE');
  await expectNoLearner('the destination is down');
  destination.members[0]?.start();
  await syncer.caughtUp();
  expect(await source.etcdctl(['member', 'list'])).toContain(syncer.peerUrl);
});

test('after the learner was promoted to voter, no new one is added until the suggested command is run', async () => {
  await using source = await EtcdCluster.start({ programs: release });
  await using destination = await EtcdCluster.start({ programs: release });
  await using syncer = await Syncer.create([
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    '--join',
  ]);
  await source.etcdctl(['put', 'k3s/etcd/learnerProgress', '{}']);
  syncer.start();
  await syncer.caughtUp();
  await promoteLearner({ source, syncer });
  for (const run of ['the first run', 'after a restart']) {
    expect(await syncer.exited(), run).toBe(3);
    expect(syncer.output).toMatch(/\nSEAT_PROMOTED: .* k3s/);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
    syncer.output = '';
    syncer.start();
  }
  await syncer.exited();
  await source.etcdctl(commandIn(syncer.output));
  await source.etcdctl(['put', 'a', 'b']);
  syncer.start();
  await waitForValue(destination, 'a', 'b');
});

test('after the learner was promoted to voter, another instance does not add one either', async () => {
  await using haPair = await HaPair.start(both);
  const { source, destination } = haPair;
  const active = await haPair.startActive(0);
  await promoteLearner({ source, syncer: active });
  expect(await active.exited()).toBe(3);
  const other = haPair.at(1);
  other.start();
  expect(await other.exited()).toBe(3);
  expect(other.output).toContain('\nSEAT_PROMOTED: ');
  expect(await haPair.learners()).toEqual([]);
  // The command has the peer URL of the instance that printed it. The other instances know that
  // URL.
  await source.etcdctl(commandIn(other.output));
  await source.etcdctl(['put', 'a', 'b']);
  active.start();
  await waitForValue(destination, 'a', 'b');
});

test('follows a source through --source-peers when its advertised names do not resolve', async () => {
  const advertisePeer = async (url: string): Promise<string> =>
    url.replace('127.0.0.1', 'etcd1.invalid');
  await using source = await EtcdCluster.start({ programs: release, advertisePeer });
  await using destination = await EtcdCluster.start({ programs: release });
  await using syncer = await Syncer.create([
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--source-peers=${source.members[0]?.peerUrl}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    '--join',
  ]);
  syncer.start();
  await syncer.caughtUp();
});
