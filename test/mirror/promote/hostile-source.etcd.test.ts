// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { PromotePair } from '../../kit/promote-pair.ts';
import { until } from '../../kit/until.ts';
import { backUp } from '../../replication/recoveries.ts';
import { keysOf, putAll, waitForKey } from '../sources/watch/servers.ts';

const release = await binariesFor('3.5');
const LOGIN = ['--source-user=root:secret', '--auth=skip'];

/** Starts a pair with auth enabled at the source, backs up the source, then replicates one key. */
async function startPair(kind: 'raft' | 'watch', more: readonly string[] = []) {
  const isWatched = kind === 'watch';
  const setup = await PromotePair.start({ source: release, destination: release, isWatched });
  const { source, destination, syncer } = setup.pair;
  for (const command of ['user add root:secret', 'user grant-role root root', 'auth enable']) {
    await source.etcdctl(command.split(' '));
  }
  source.ctlFlags = ['--user=root:secret'];
  const backup = await backUp(source);
  syncer.start([...LOGIN, ...more]);
  await putAll(source, 'key');
  await waitForKey(destination, 'key');
  await syncer.caughtUp();
  const promote = async (): Promise<void> => {
    const flags = [`--source=${kind}`, '--accept-loss', ...LOGIN, ...more];
    const { code, status } = await setup.promote(flags);
    expect([code, status.step, status.error]).toEqual([0, 'done', undefined]);
    expect(await keysOf(destination, 'key')).toEqual(['key']);
  };
  return Object.assign(setup, { backup, promoteAcceptingLoss: promote });
}

test.concurrent.each([
  ['watch', 'stopped', ['--prefix=auto']],
  ['raft', 'running', []],
] as const)(
  '--accept-loss promotes although the %s source refuses the login: %s %j',
  async (kind, state, more) => {
    await using setup = await startPair(kind, more);
    const { source, syncer } = setup.pair;
    if (state === 'stopped') await syncer.kill('SIGTERM');
    await source.etcdctl(['user', 'passwd', 'root', '--interactive=false'], 'other\n');
    await setup.promoteAcceptingLoss();
  },
);

test.concurrent('promotes with a watch source although the reverse direction has already started', async () => {
  await using setup = await startPair('watch');
  const { source, destination, syncer } = setup.pair;
  const { source: from, destination: to } = await syncer.status();
  await syncer.kill('SIGTERM');
  const key = (id = '') => `__etcd_syncer__/${id}`;
  const checkpoint = await destination.etcdctl(['get', key(from.cluster_id), '--print-value-only']);
  const reversed = checkpoint.replace(from.cluster_id, to.cluster_id ?? '');
  await source.etcdctl(['put', key(to.cluster_id), reversed]);
  syncer.start(LOGIN);
  expect(await syncer.exited()).toBe(3);
  expect(syncer.output).toContain('PAIR_REVERSED');
  await setup.promoteAcceptingLoss();
});

test.concurrent('a watch source records its write rate, from which a later promotion estimates the loss', async () => {
  await using setup = await startPair('watch');
  const { source, syncer } = setup.pair;
  const { lastCaughtUp, lastContact } = new DataDir(syncer.dataDir);
  await until(async () => {
    await putAll(source, 'key');
    return ((await lastCaughtUp.rate()) ?? 0) > 0;
  }, 'the write rate to be recorded');
  expect(await lastContact.sinceMs()).toBeDefined();
});
