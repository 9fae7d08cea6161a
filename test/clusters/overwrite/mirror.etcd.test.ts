// @module-tag nightly

import { pino } from 'pino';
import { describe, expect, test } from 'vitest';
import { sourceOf } from '../../../src/cli/sources.ts';
import { destinationCluster } from '../../../src/clusters/cluster.ts';
import { type Context, contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { planFailback, prepareOldSource } from '../../../src/mirror/failback/failback.ts';
import { withPair } from '../../../src/mirror/failback/pair.ts';
import { planUndo } from '../../../src/mirror/rehearsal/plan.ts';
import { REHEARSE, run, startPair, UNDO } from '../../replication/rehearsal-kit.ts';

/* A plan can grow old while the command waits for its confirmation, or saves the data. */

type Mirror = Awaited<ReturnType<typeof startPair>>;

const { signal } = new AbortController();

/** Runs the command once the pair replicates, and returns the context of another command. */
async function promote(mirror: Mirror, args: readonly string[]): Promise<Context> {
  const { source, standby, syncer, command } = mirror;
  await run(source, 'put shared 1');
  syncer.start();
  await syncer.caughtUp();
  await command(args);
  const flags = {
    sourceEndpoints: source.endpoints.join(),
    destEndpoints: standby.endpoints.join(),
    dataDir: syncer.dataDir,
  };
  return contextOf(loadConfig(flags, {}), pino({ level: 'silent' }));
}

describe('the guard in mirror mode', { retry: 0 }, () => {
  test('an undo leaves the users of a standby that was promoted after its plan', async () => {
    await using mirror = await startPair();
    const context = await promote(mirror, REHEARSE);
    await run(mirror.standby, 'user add app:pw');
    using client = await destinationCluster(context).connect();
    const undo = await planUndo(context, client, sourceOf(context.config), signal);
    await mirror.command(['promote', '--accept-loss']);
    await run(mirror.standby, 'user add app:pw');

    await expect(undo?.carryOut()).rejects.toThrow('promoted again');
    expect(await mirror.standby.etcdctl(['user', 'list'])).toContain('app');
  });

  test('a failback leaves a source whose promotion was undone after its plan', async () => {
    await using mirror = await startPair();
    const context = await promote(mirror, ['promote', '--accept-loss']);
    await withPair(context, async pair => {
      const { preflight, verifyHistory } = sourceOf(context.config);
      const plan = await planFailback(pair, {
        preflight,
        verifyHistory,
        commonRevision: undefined,
        signal,
      });
      await mirror.command([...UNDO, `--cluster-id=${plan.promoted.cluster_id}`]);
      await expect(prepareOldSource(pair, plan, signal)).rejects.toThrow('the primary again');
    });
  });

  test('a failback is not planned against the confirmed primary', async () => {
    await using mirror = await startPair();
    const { config } = await promote(mirror, ['promote', '--accept-loss']);
    const sourceId = await config.dataDir.clusterId();
    await mirror.command(['promote', `--confirm-primary=${sourceId?.toString(16)}`]);
    expect(await mirror.command(['failback', '--dry-run'], 3)).toContain('the primary again');
  });

  test('an old data directory does not seed the primary, even with --on-nonempty=prune', async () => {
    await using mirror = await startPair();
    const { source, standby, syncer, command } = mirror;
    await run(source, 'put shared 1');
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill();
    await command(['promote', '--accept-loss', '--standby-only']);
    await run(standby, 'put shared 2');
    const prune = ['run', '--on-nonempty=prune'];
    expect(await command(prune, 3)).toContain('DEST_PROMOTED');
    await run(standby, 'del --prefix __etcd_syncer__/');
    expect(await command(prune, 3)).toContain('DEST_CHECKPOINT_LOST');
    expect(await standby.etcdctl(['get', 'shared'])).toBe('shared\n2\n');
  });

  test('a resync refuses a primary that has lost its checkpoint', async () => {
    await using mirror = await startPair();
    const { config } = await promote(mirror, ['promote', '--accept-loss']);
    await mirror.syncer.kill();
    const sourceId = await config.dataDir.clusterId();
    await run(mirror.standby, `del ${config.checkpointPrefix}${sourceId?.toString(16)}`);
    const resync = mirror.start(['resync', '--force', '--on-nonempty=merge']);
    expect(await resync.exited()).not.toBe(0);
    expect(resync.stderr).toContain('names it as the primary');
  });
});
