// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { pino } from 'pino';
import { describe, expect, test, vi } from 'vitest';
import { required } from '../../../src/base/util/required.ts';
import { destinationCluster } from '../../../src/clusters/cluster.ts';
import { type Context, contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { ClusterWriter } from '../../../src/etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import {
  permitOverwrite,
  planFailback,
  saveOldData,
} from '../../../src/mirror/failback/failback.ts';
import { localRehearsal } from '../../../src/mirror/rehearsal/local-record.ts';
import { saveForUndo } from '../../../src/mirror/rehearsal/own-writes.ts';
import { checkUndo } from '../../../src/mirror/rehearsal/plan.ts';
import { TakeBack } from '../../../src/mirror/rehearsal/take-back.ts';
import { sourceOf } from '../../../src/mirror/sources/sources.ts';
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

async function planTakeBack(context: Context, client: EtcdClient): Promise<TakeBack> {
  const checked = await checkUndo(context, client, sourceOf(context.config), signal);
  const { standby, before } = required(checked, 'a rehearsal');
  return new TakeBack(standby, before, { after: 0 });
}

describe('the guard in mirror mode', () => {
  test('an undo leaves the users of a standby that was promoted after its plan', async () => {
    await using mirror = await startPair();
    const context = await promote(mirror, REHEARSE);
    await run(mirror.standby, 'user add app:pw');
    using client = await destinationCluster(context).connect();
    const undo = await planTakeBack(context, client);
    await mirror.command(['promote', '--accept-loss']);
    await run(mirror.standby, 'user add app:pw');

    await expect(undo.replacePromotion()).rejects.toThrow('promoted again');
    expect(await mirror.standby.etcdctl(['user', 'list'])).toContain('app');
  });

  test('an undo that a failover overtakes removes no further user', async () => {
    await using mirror = await startPair();
    const context = await promote(mirror, REHEARSE);
    await run(mirror.standby, 'user add first:pw', 'user add second:pw');
    using client = await destinationCluster(context).connect();
    const undo = await planTakeBack(context, client);
    const send = ClusterWriter.prototype.auth;
    using stall = vi.spyOn(ClusterWriter.prototype, 'auth');
    stall.mockImplementation(async function (this: ClusterWriter, method, request) {
      const response = await send.call(this, method, request);
      if (method !== 'UserDelete') return response;
      stall.mockRestore();
      await mirror.command(['promote', '--accept-loss']);
      await run(mirror.standby, 'user add first:pw', 'user add second:pw');
      return response;
    });

    await expect(undo.replacePromotion()).rejects.toThrow('promoted again');
    expect(await mirror.standby.etcdctl(['user', 'list'])).toBe('first\nsecond\n');
  });

  test("a repeated undo keeps the first attempt's copy", async () => {
    await using mirror = await startPair();
    const context = await promote(mirror, REHEARSE);
    using client = await destinationCluster(context).connect();
    const { checkpoint } = required(
      await localRehearsal(context.config.dataDir).read(),
      'a record',
    );
    const save = async (until = signal): Promise<string> => {
      const saved = await saveForUndo({ context, client, checkpoint, signal: until });
      return 'folder' in saved ? saved.folder : saved.unsaved;
    };
    await run(mirror.standby, 'put early 1');
    const first = await save();
    const changes = readFileSync(`${first}/changes.jsonl`, 'utf8');
    await run(mirror.standby, 'del early', 'put late 1');

    await expect(save(AbortSignal.abort())).rejects.toThrow('aborted');
    expect([await save(), await save()]).toEqual([`${first}-2`, `${first}-2`]);
    expect(readFileSync(`${first}/changes.jsonl`, 'utf8')).toBe(changes);
  });

  test('a failback leaves a source whose promotion was undone after its plan', async () => {
    await using mirror = await startPair();
    const context = await promote(mirror, ['promote', '--accept-loss']);
    const source = sourceOf(context.config);
    using planned = await planFailback(context, { source, commonRevision: undefined, signal });
    const saved = await saveOldData(
      planned,
      context.config.dataDir.failbackFolder(new Date()),
      signal,
    );
    await mirror.command([...UNDO, `--cluster-id=${planned.plan.promoted.cluster_id}`]);
    await expect(permitOverwrite(planned.pair, saved, signal)).rejects.toThrow('the primary again');
  });

  test('a failback is not planned against the confirmed primary', async () => {
    await using mirror = await startPair();
    const { config } = await promote(mirror, ['promote', '--accept-loss']);
    const sourceId = await config.dataDir.clusterId();
    await mirror.command([
      'promote',
      `--confirm-primary=${sourceId?.toString(16)}`,
      '--accept-loss',
    ]);
    expect(await mirror.command(['failback', '--dry-run'], 3)).toContain('the primary again');
  });

  test('a resync refuses a primary that has lost its checkpoint', async () => {
    await using mirror = await startPair();
    const { config } = await promote(mirror, ['promote', '--accept-loss']);
    await mirror.syncer.kill();
    const sourceId = await config.dataDir.clusterId();
    await run(mirror.standby, `del ${config.checkpointPrefix}${sourceId?.toString(16)}`);
    const resync = mirror.start(['resync', '--force', '--on-nonempty=merge']);
    expect(await resync.exited()).not.toBe(0);
    expect(resync.stderr).toContain('is recorded as the primary');
  });
});
