// @module-tag nightly

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { until } from '../kit/until.ts';
import { REHEARSE, run, startPair, UNDO } from './rehearsal-kit.ts';

const FAILOVER = ['promote', '--accept-loss'];
const DRY_RUN = [...FAILOVER, '--dry-run'];

async function replicating(flag: string) {
  const pair = await startPair([flag, '--after-promote']);
  await run(pair.source, 'put a 1', 'put b 1');
  pair.syncer.start();
  await pair.syncer.caughtUp();
  return pair;
}

/** Without other flags, the cluster keeps its ID. */
async function rebuild(cluster: EtcdCluster, ...flags: string[]): Promise<void> {
  for (const member of cluster.members) {
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true });
    member.start(flags);
  }
  await cluster.ready();
}

test.each(['--mode=mirror', '--mode=replica', '--source=watch'])(
  'a failback names a rebuilt old source, and saves all its changes (%s)',
  async flag => {
    await using pair = await replicating(flag);
    const { source, command } = pair;
    await command(FAILOVER);
    expect(await command(['failback', '--dry-run'])).not.toContain('rebuilt');
    await rebuild(source);
    await run(source, 'put w 1', 'put x 1', 'put y 1', 'put z 1');
    const output = await command(['failback', '--yes']);
    expect(output).toMatch(/Last common revision: none.*rebuilt/);
    expect(output).toContain('Saved 4 changes after revision 0');
  },
);

test('an erased replica standby cannot fail over', async () => {
  await using pair = await replicating('--mode=replica');
  const { source, standby, syncer, command } = pair;
  await source.members[0]?.stop('SIGKILL');
  await rebuild(standby);
  await syncer.until(({ failover }) => failover?.answer === 'no' && /erased/.test(failover.reason));
  expect((await syncer.status()).overview?.standby_data.text).toBe('Missing');
  for (const args of [DRY_RUN, FAILOVER])
    expect(await command(args, 3)).toContain('PROMOTE_INCONSISTENT: the standby was erased');
});

test.each(['--mode=mirror', '--mode=replica'])(
  "commands name another cluster at a rehearsing standby's address (%s)",
  async flag => {
    await using pair = await replicating(flag);
    await pair.command(REHEARSE);
    // A mirror's service exits when it finds no checkpoint.
    if (flag === '--mode=mirror') await pair.syncer.kill();
    await rebuild(pair.standby, '--initial-cluster-token=other');
    if (flag === '--mode=replica') {
      // Once the service has stored the new member, the data directory no longer has the standby's ID there.
      const [id = ''] = (await pair.standby.etcdctl(['member', 'list'])).split(',');
      await until(
        async () => readFileSync(join(pair.syncer.dataDir, 'members.json'), 'utf8').includes(id),
        'the new member list',
      );
    }
    for (const args of [DRY_RUN, UNDO, FAILOVER])
      expect(await pair.command(args, 3)).toMatch(/was cluster \w+, but .* now leads? to cluster/);
  },
);

test('status and the dry run name the same alarm at a mirror that cannot write', async () => {
  await using pair = await replicating('--mode=mirror');
  const { source, standby, syncer, command } = pair;
  await standby.members[0]?.stop();
  standby.members[0]?.start(['--quota-backend-bytes=1']);
  await run(source, 'put c 1');
  await syncer.until(
    ({ failover }) => failover?.answer === 'no' && failover.code === 'DEST_NOSPACE',
  );
  expect(await command(DRY_RUN, 3)).toContain('DEST_NOSPACE');
});
