// @module-tag ci
// @module-tag data-safety

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { EtcdCluster } from '../../kit/cluster.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { backUp, restoredWith } from '../../replication/recoveries.ts';
import { programs, REHEARSE, run, startPair } from '../../replication/rehearsal-kit.ts';

/* Invariant 34 during a rehearsal, when only the data directory has the primary's latest writes. */

const END = ['rehearse', '--end', '--yes', '--json'];
const RESET = ['reset', '--force', '--yes'];
const REPLICA = '--mode=replica';
const RECEIVED = '/k/before\n1\n/k/during\n1\n';

type Pair = Awaited<ReturnType<typeof startPair>>;

/** The service stops, since a restart finds the accident sooner than a timeout does. */
async function loseWriteInRehearsal(pair: Pair): Promise<void> {
  const { source, standby, syncer, instances, command } = pair;
  await run(source, 'put /k/before 1');
  for (const each of instances) {
    each.start();
    await each.until(({ phase, ha }) => phase === 'replicating' || ha?.standby?.warm === true);
  }
  const backup = await backUp(source);
  await run(source, 'put /lost 1');
  await syncer.caughtUp();
  await command(REHEARSE);
  await run(standby, 'put /k/test 1');
  await run(source, 'put /k/during 1');
  const [{ Status }] = JSON.parse(await source.etcdctl(['endpoint', 'status', '-w', 'json']));
  await syncer.until(
    ({ positions, source: { kind } }) =>
      positions.committed >= (kind === 'watch' ? Status.header.revision : Status.raftIndex),
  );
  for (const each of instances.toReversed()) await each.kill('SIGTERM');
  await restoredWith(programs, undefined)(source, backup);
  await source.ready();
}

function keysAt(cluster: EtcdCluster): Promise<string> {
  return cluster.etcdctl(['get', '/k/', '--prefix', '--consistency=s']);
}

/** Runs a command that makes the standby follow the primary. Returns the `undo` of its save. */
async function follow(
  { syncer, source, standby, command }: Pair,
  args: string[],
): Promise<string[]> {
  await command(args);
  syncer.start();
  await until(async () => (await keysAt(standby)) === '/k/before\n1\n', 'the standby to follow');
  await syncer.caughtUp();
  const saves = join(syncer.dataDir, 'saves');
  const folder = join(saves, readdirSync(saves).sort().at(-1) ?? '');
  const target = [`--endpoints=${source.endpoints}`, `--allow-cluster=${await idOf(source)}`];
  return ['undo', `--saved=${folder}`, ...target, '--apply'];
}

async function idOf(cluster: EtcdCluster): Promise<string> {
  const status = await cluster.etcdctl(['endpoint', 'status', '-w', 'json']);
  return BigInt(/"cluster_id":(\d+)/.exec(status)?.[1] ?? 0).toString(16);
}

async function adoptArgs({ standby }: Pair): Promise<string[]> {
  return ['adopt', `--overwrite=${await idOf(standby)}`, '--force', '--yes'];
}

async function expectPutBack(pair: Pair, args: string[]): Promise<void> {
  await pair.command(await follow(pair, args));
  expect(await keysAt(pair.source)).toBe(RECEIVED);
}

/** The standby has a production write from before the rehearsal, which the primary has lost. */
async function expectOnlyProductionPutBack(
  pair: Pair,
  args: string[],
  needsNames = true,
): Promise<void> {
  const undo = await follow(pair, args);
  await pair.syncer.until(({ saves }) => saves?.[0]?.undo.args[1] === undo[1]);
  if (needsNames) {
    expect(await pair.command(undo, 2)).toContain('CONFIG_INVALID');
    expect(await keysAt(pair.source)).toBe('/k/before\n1\n');
    const plan = pair.start([...undo.slice(0, -1), '--json']);
    expect(await plan.exited()).toBe(0);
    expect(JSON.parse(plan.stdout).keys).toContainEqual(expect.objectContaining({ key: '/lost' }));
  }
  await pair.command(needsNames ? [...undo, '--key=/lost'] : undo);
  expect(await keysAt(pair.source)).toBe('/k/before\n1\n');
  expect(await pair.source.etcdctl(['get', '/lost'])).toBe('/lost\n1\n');
}

async function untilLostHistory(syncer: Syncer): Promise<void> {
  await syncer.until(({ verdict }) => /DIVERGED|MISMATCH/.test(verdict?.code ?? ''));
  expect((await syncer.status()).verdict?.next_step).toMatchObject({
    args: expect.arrayContaining(['rehearse', '--end']),
  });
}

describe.concurrent('the rehearsal ends with all that was received', () => {
  test('replica, primary restored', async () => {
    await using pair = await startPair([REPLICA]);
    const { syncer, standby, command } = pair;
    await loseWriteInRehearsal(pair);
    syncer.start();
    await untilLostHistory(syncer);
    await command(END);
    expect(await syncer.exited()).toBe(3);
    expect(await keysAt(standby)).toBe(RECEIVED);
    await expectPutBack(pair, await adoptArgs(pair));
  });

  test('mirror, primary restored', async () => {
    await using pair = await startPair(['--source=watch']);
    const { syncer, standby, command } = pair;
    await loseWriteInRehearsal(pair);
    await command(END);
    expect(await command(['resync'], 3)).toContain('PROMOTE_UNDER_WAY');
    syncer.start();
    expect(await syncer.exited()).toBe(3);
    expect(await keysAt(standby), syncer.output).toBe(RECEIVED);
    await expectPutBack(pair, ['resync']);
  });
});

describe.concurrent("the test's writes are not put back", () => {
  test('after `adopt`', async () => {
    await using pair = await startPair([REPLICA]);
    await loseWriteInRehearsal(pair);
    expect(await pair.command(['reset', '--yes'], 3)).toContain('PROMOTE_UNDER_WAY');
    await run(pair.standby, 'put /lost test');
    await run(pair.standby, 'del /k/before');
    await pair.command(RESET);
    await expectOnlyProductionPutBack(pair, await adoptArgs(pair), false);
  });

  test('after a `resync` that interrupts the end of the rehearsal', async () => {
    await using pair = await startPair(['--source=watch']);
    await loseWriteInRehearsal(pair);
    await pair.command(END);
    expect(await pair.command(['resync', '--force'], 3)).toContain('PROMOTE_UNDER_WAY');
    await pair.command(RESET);
    await expectOnlyProductionPutBack(pair, ['resync', '--force']);
  });

  test('after --on-nonempty=prune without a checkpoint', async () => {
    await using pair = await startPair(['--source=watch', '--on-nonempty=prune']);
    await loseWriteInRehearsal(pair);
    await run(pair.standby, 'del __etcd_syncer__/ --prefix');
    await expectOnlyProductionPutBack(pair, RESET);
  });
});
