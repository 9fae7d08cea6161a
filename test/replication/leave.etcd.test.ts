// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { expectStop } from './bad-input-helpers.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const both = { source: release, destination: release };

test('after `leave`, a restart with --join does not add the learner again', async () => {
  await using pair = await Pair.start(both);
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await using wrongCluster = new Program([
    'leave',
    `--source-endpoints=${destination.endpoints.join(',')}`,
    `--data-dir=${syncer.dataDir}`,
  ]);
  expect(await wrongCluster.exited()).toBe(3);
  expect(wrongCluster.stderr).toContain('SOURCE_CLUSTER_MISMATCH');
  const args = [`--source-endpoints=${source.endpoints.join(',')}`, `--data-dir=${syncer.dataDir}`];
  // The second run finds nothing to remove, as it would if another instance had added a newer
  // learner.
  for (const expected of ['Removed learner', 'is no longer a member']) {
    // `leave` does not need the peer port.
    await using leave = new Program(['leave', ...args, '--peer-trusted-ca-file=/gone']);
    expect(await leave.exited(), leave.stderr).toBe(0);
    expect(leave.stdout).toContain(expected);
    await syncer.exited();
  }
  syncer.start(['--join']);
  await expectStop(syncer, 'SEAT_LEFT');
  expect((await source.etcdctl(['member', 'list'])).trim().split('\n')).toHaveLength(1);
  // Adding a learner manually shows that the operator wants one.
  await pair.addLearner();
  syncer.start();
  await syncer.caughtUp();
  await syncer.kill('SIGTERM');
  syncer.start(['--join']);
  await syncer.caughtUp();
});
