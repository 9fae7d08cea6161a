// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { clusterIdAt } from '../kit/gateway.ts';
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

test('a failback names a rebuilt old source, and saves all its changes', async () => {
  await using pair = await replicating('--mode=mirror');
  const { source, command, json } = pair;
  await command(FAILOVER);
  expect((await json(['failback', '--dry-run'])).plan.rebuilt).toBeFalsy();
  await rebuild(source);
  await run(source, 'put w 1', 'put x 1', 'put y 1', 'put z 1');
  const { plan, saved } = await json(['failback', '--yes']);
  expect([plan.rebuilt, plan.common_revision]).toEqual([true, undefined]);
  expect(saved).toMatchObject({ changes: 4, common_revision: 0 });
});

test('an erased replica standby cannot fail over', async () => {
  await using pair = await replicating('--mode=replica');
  const { source, standby, syncer, command } = pair;
  await source.members[0]?.stop('SIGKILL');
  await rebuild(standby);
  await syncer.until(({ failover }) => failover?.answer === 'no' && /erased/.test(failover.reason));
  expect((await syncer.status()).overview?.standby_data.text).toBe('Missing');
  for (const args of [DRY_RUN, FAILOVER])
    expect(await command(args, 3)).toMatch(/PROMOTE_INCONSISTENT: .*erased/);
});

test.each(['--mode=mirror', '--mode=replica'])(
  "commands name another cluster at a rehearsing standby's address (%s)",
  async flag => {
    await using pair = await replicating(flag);
    await pair.command(REHEARSE);
    const [endpoint = ''] = pair.standby.endpoints;
    const former = await clusterIdAt(endpoint);
    // A mirror's service exits when it finds no checkpoint.
    if (flag === '--mode=mirror') await pair.syncer.kill();
    await rebuild(pair.standby, '--initial-cluster-token=other');
    const other = await clusterIdAt(endpoint);
    const namesBoth = new RegExp(`cluster ${former}, but .* now leads? to cluster ${other}`);
    // The service must still know the standby after it has seen the other cluster.
    if (flag === '--mode=replica')
      await pair.syncer.until(({ rehearsal }) => namesBoth.test(rehearsal?.undo_blocker ?? ''));
    // A mirror's undo can continue at the other cluster, so it only lacks --cluster-id.
    expect(await pair.command(UNDO, flag === '--mode=mirror' ? 2 : 3)).toMatch(namesBoth);
    for (const args of [DRY_RUN, FAILOVER]) expect(await pair.command(args, 3)).toMatch(namesBoth);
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
