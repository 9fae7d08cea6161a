// @module-tag ci
// @module-tag data-safety

import { cpSync, rmSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { binariesFor } from '../../../kit/binaries.ts';
import type { EtcdCluster } from '../../../kit/cluster.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { Pair } from '../../../kit/pair.ts';
import { until } from '../../../kit/until.ts';
import { BUMP, backUp, restoredWith } from '../../../replication/recoveries.ts';
import { Balancer } from './balancer.ts';
import { compactAll, keysOf, putAll, waitForKey } from './servers.ts';

// 3.5.30 gives Status to the root role only, so an ordinary user sees the raft index in /metrics or not at all.
const release = await binariesFor('3.5');
const watched = { source: release, destination: release, isWatched: true };
const READER = ['--source-user=reader:secret', '--prefix=k/', '--auth=skip'];

async function addReader(source: EtcdCluster): Promise<void> {
  for (const command of [
    'user add root:secret',
    'user grant-role root root',
    'user add reader:secret',
    'role add reader',
    'role grant-permission reader read k/ --prefix',
    'user grant-role reader reader',
    'auth enable',
  ]) {
    await source.etcdctl(command.split(' '));
  }
  source.ctlFlags = ['--user=root:secret'];
}

/** Replicates k/old, takes a backup, and replicates k/new. Returns the backup. */
async function replicateBeyondBackup(pair: Pair, flags: readonly string[] = []): Promise<string> {
  await putAll(pair.source, 'k/old');
  pair.syncer.start(flags);
  await pair.syncer.caughtUp();
  const backup = await backUp(pair.source);
  await putAll(pair.source, 'k/new');
  await waitForKey(pair.destination, 'k/new');
  return backup;
}

async function restore({ source }: Pair, backup: string, flags = BUMP) {
  await restoredWith(release, undefined, flags)(source, backup);
  await source.ready();
}

async function expectStopped({ syncer, destination }: Pair, text: string): Promise<void> {
  await until(() => !syncer.isRunning, 'the syncer to exit');
  expect(await syncer.exited()).toBe(3);
  expect(syncer.output).toContain(text);
  expect(await keysOf(destination, 'k/')).toEqual(['k/new', 'k/old']);
}

describe('a source that was restored with a revision bump', () => {
  test('is recognized by a user who may not call Status', async () => {
    await using pair = await Pair.start(watched);
    await addReader(pair.source);
    await restore(pair, await replicateBeyondBackup(pair, READER));
    await expectStopped(pair, 'restored from a backup');
  });
});

test('users that were added since the backup are not deleted, although no revision was lost', async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  await putAll(source, 'k/old', 'k/new');
  const backup = await backUp(source);
  for (const name of ['a', 'b', 'c']) await source.etcdctl(['user', 'add', `${name}:secret`]);
  syncer.start();
  await syncer.caughtUp();
  await restore(pair, backup, []);
  await expectStopped(pair, 'SOURCE_HISTORY_DIVERGED');
  expect(await destination.etcdctl(['user', 'list'])).toBe('a\nb\nc\n');
});

test('without the raft index, a gap is closed only if that deletes no key', async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  await addReader(source);
  // The balancer forwards gRPC but not /metrics.
  using balancer = await Balancer.start(source.endpoints[0]);
  const flags = [...READER, `--source-endpoints=${balancer.url}`];
  const whileStopped = async (work: () => Promise<unknown>): Promise<void> => {
    await syncer.kill('SIGTERM');
    await work();
    await putAll(source, 'other', 'other');
    await compactAll(source);
    syncer.start(flags);
  };
  await putAll(source, 'k/old');
  syncer.start(flags);
  await syncer.caughtUp();
  await whileStopped(() => putAll(source, 'k/new'));
  await waitForKey(destination, 'k/new');
  await whileStopped(() => source.etcdctl(['del', 'k/new']));
  await expectStopped(pair, 'would delete 1 of the keys');
  rmSync(syncer.dataDir, { recursive: true });
  syncer.start(flags);
  await expectStopped(pair, 'SOURCE_HISTORY_DIVERGED');
});

test('without the raft index, a data directory that is behind the destination deletes nothing', async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  await addReader(source);
  using balancer = await Balancer.start(source.endpoints[0]);
  const flags = [...READER, `--source-endpoints=${balancer.url}`];
  await putAll(source, 'k/old');
  syncer.start(flags);
  await syncer.caughtUp();
  await syncer.kill('SIGTERM');
  const backup = await backUp(source);
  // The data directory of a passive instance that was down in the meantime.
  const outdated = `${backup}.data`;
  cpSync(syncer.dataDir, outdated, { recursive: true });
  syncer.start(flags);
  await putAll(source, 'k/new');
  await waitForKey(destination, 'k/new');
  await syncer.kill('SIGTERM');
  rmSync(syncer.dataDir, { recursive: true });
  cpSync(outdated, syncer.dataDir, { recursive: true });
  await restore(pair, backup);
  using afterRestore = await Balancer.start(source.endpoints[0]);
  syncer.start([...READER, `--source-endpoints=${afterRestore.url}`]);
  await expectStopped(pair, 'copying it again could delete keys');
});

nightlyTest('variant')(
  'an ordinary user follows deletions across a gap when /metrics shows the raft index',
  async () => {
    await using pair = await Pair.start(watched);
    const { source, destination, syncer } = pair;
    await addReader(source);
    await replicateBeyondBackup(pair, READER);
    await syncer.kill('SIGTERM');
    await source.etcdctl(['del', 'k/new']);
    await putAll(source, 'k/later', 'k/later');
    await compactAll(source);
    syncer.start(READER);
    await waitForKey(destination, 'k/later');
    await syncer.caughtUp();
    expect(await keysOf(destination, 'k/')).toEqual(['k/later', 'k/old']);
  },
);
