// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { restore } from '../gateway/kit.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { clusterIdAt } from '../kit/gateway.ts';
import { outputOf, Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { OperatorToken } from '../mirror/check/operator-token.ts';

const programs = await binariesFor('3.6');
const PROMOTE = ['promote', '--leases-in-background', '--bump-limit=0'];

async function command(syncer: Syncer, args: readonly string[], exitCode = 0): Promise<string> {
  const program = new Program([
    ...args,
    `--data-dir=${syncer.dataDir}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
  ]);
  expect(await program.exited(), program.stdout + program.stderr + syncer.output).toBe(exitCode);
  return program.stdout;
}

function optionsFor(a: EtcdCluster, b: EtcdCluster): string[] {
  const clusters = [`--source-endpoints=${a.endpoints}`, `--dest-endpoints=${b.endpoints}`];
  return [...clusters, '--join', '--after-promote'];
}

async function expectFlow(from: EtcdCluster, to: EtcdCluster, key: string): Promise<void> {
  await from.etcdctl(['put', key, '1']);
  await until(async () => (await to.etcdctl(['get', key])) !== '', `${key} to be replicated`);
}

/** Returns the first command that `status` would offer. */
async function nextCommand(syncer: Syncer): Promise<readonly string[]> {
  let args: readonly string[] = [];
  await until(async () => {
    const response = await fetch(`http://${syncer.httpAddress}/status?fresh`).catch(
      () => undefined,
    );
    const step = ((await response?.json()) as Status | undefined)?.verdict?.next_step;
    if (step?.action === 'run') args = step.args;
    return args.length > 0;
  }, 'a command to run');
  return args;
}

test('two instances reverse twice without a restart, and a new host learns the direction', async () => {
  using token = new OperatorToken();
  await using a = await EtcdCluster.start({ programs });
  await using b = await EtcdCluster.start({ programs });
  const options = [...optionsFor(a, b), '--ha', token.flag];
  await using first = await Syncer.create([...options, '--instance-name=first']);
  await using second = await Syncer.create([...options, '--instance-name=second']);
  first.start();
  await first.caughtUp();
  second.start();
  await second.until(({ ha }) => ha?.standby?.warm === true);

  await command(first, [...PROMOTE, ...options]);
  await b.etcdctl(['put', 'at-b', '1']);
  await first.until(({ old_source }) => Boolean(old_source?.promoted_last_client_write_at));
  expect(await command(first, ['lift', ...options], 3)).toBe('');
  const plan = await command(second, ['failback', '--dry-run', ...options]);
  expect(plan).toMatch(/write at the old primary: +none seen/);
  expect(plan).toMatch(/write at the promoted cluster: 20/);
  expect(await command(second, ['failback', '--yes', ...options])).toContain('Failback complete');
  await expectFlow(b, a, 'reversed');
  for (const each of [first, second]) await each.until(({ verdict }) => verdict?.state === 'good');
  await command(first, ['check', ...options]);

  await using third = await Syncer.create([...options, '--instance-name=third']);
  third.start();
  await third.until(({ ha, direction }) => ha?.standby?.warm === true && !!direction?.reversed);

  await command(third, [...PROMOTE, ...options]);
  await command(first, ['failback', '--yes', ...options]);
  await expectFlow(a, b, 'restored');
  for (const each of [first, second, third])
    await each.until(({ verdict, direction }) => verdict?.state === 'good' && !direction?.reversed);
}, 300_000);

test('a failback is aborted without the promoted cluster, and a later one resumes after a crash', async () => {
  await using a = await EtcdCluster.start({ programs });
  await using b = await EtcdCluster.start({ programs });
  const options = optionsFor(a, b);
  await using syncer = await Syncer.create(options);
  syncer.start();
  await expectFlow(a, b, 'before');
  await command(syncer, [...PROMOTE, ...options]);
  await syncer.kill();
  await a.etcdctl(['put', 'only-a', '1']);
  await command(syncer, ['failback', '--yes', ...options]);

  await b.members[0]?.stop('SIGKILL');
  syncer.start();
  await syncer.untilLogged('confirm the failback');
  expect(await command(syncer, ['promote', '--accept-loss'], 3)).toContain('FAILBACK_UNDER_WAY');
  await command(syncer, ['failback', '--abort', ...options]);
  b.members[0]?.start();
  await syncer.until(({ old_source }) => old_source?.state === 'writable');
  expect(await a.etcdctl(['get', 'only-a'])).not.toBe('');

  await syncer.kill();
  await command(syncer, ['failback', '--yes', ...options]);
  syncer.start();
  await syncer.untilLogged('claimed the checkpoint');
  await syncer.kill();
  syncer.start();
  await syncer.caughtUp();
  await expectFlow(b, a, 'after');
  expect(await a.etcdctl(['get', 'only-a'])).toBe('');
}, 300_000);

test('with the watch source and a prefix, a failback holds only the users that it cannot bring up to date', async () => {
  await using a = await EtcdCluster.start({ programs });
  await using b = await EtcdCluster.start({ programs });
  const users = { own: ['shop'], same: ['shop', 'billing'], changed: ['shop', 'billing'] };
  for (const role of ['shop', 'billing']) {
    await a.etcdctl(['role', 'add', role]);
    await a.etcdctl(['role', 'grant-permission', role, '--prefix', 'readwrite', `/${role}/`]);
  }
  for (const [name, roles] of Object.entries(users)) {
    await a.etcdctl(['user', 'add', `${name}:old`]);
    for (const role of roles) await a.etcdctl(['user', 'grant-role', name, role]);
  }
  const options = optionsFor(a, b).filter(option => option !== '--join');
  options.push('--source=watch', '--prefix=/shop/');
  await using syncer = await Syncer.create(options);
  syncer.start();
  await expectFlow(a, b, '/shop/before');
  await command(syncer, [...PROMOTE, ...options]);
  await b.etcdctl(['user', 'delete', 'changed']);
  await b.etcdctl(['user', 'add', 'changed:new']);
  for (const role of users.changed) await b.etcdctl(['user', 'grant-role', 'changed', role]);

  await command(syncer, ['failback', '--yes', ...options]);
  await b.etcdctl(['user', 'delete', 'own']);
  await until(async () => !(await a.etcdctl(['user', 'list'])).includes('own'), 'the deletion');
  expect((await syncer.status()).auth_held.map(({ subject }) => subject)).toEqual(['changed']);
}, 300_000);

test('with the watch source, a new host holds a user who was deleted at the same revision', async () => {
  await using a = await EtcdCluster.start({ programs });
  await using b = await EtcdCluster.start({ programs });
  await a.etcdctl(['user', 'add', 'fired:old']);
  await a.etcdctl(['user', 'grant-role', 'fired', 'root']);
  const options = optionsFor(a, b).filter(option => option !== '--join');
  options.push('--source=watch', '--prefix=/shop/');
  await using lost = await Syncer.create(options);
  lost.start();
  await expectFlow(a, b, '/shop/before');
  await lost.caughtUp();
  await lost.kill();
  await a.etcdctl(['user', 'delete', 'fired']);

  await using syncer = await Syncer.create(options);
  syncer.start();
  await syncer.caughtUp();
  await expectFlow(a, b, '/shop/after');
  expect((await syncer.status()).auth_held.map(({ subject }) => subject)).toEqual(['fired']);
}, 300_000);

test('an old primary with a new cluster ID fails back without the data directory, and overwrites nothing', async () => {
  await using a = await EtcdCluster.start({ programs });
  await using b = await EtcdCluster.start({ programs });
  const options = optionsFor(a, b);
  await using syncer = await Syncer.create(options);
  syncer.start();
  await syncer.caughtUp();
  await command(syncer, [...PROMOTE, ...options]);
  await b.etcdctl(['put', 'at-b', '1']);
  await syncer.kill();
  await restore(a, 'new');
  await a.etcdctl(['put', 'at-a', '1']);
  rmSync(syncer.dataDir, { recursive: true });
  syncer.start(['--on-nonempty=prune']);

  const confirmation = `--confirm-primary=${await clusterIdAt(String(b.endpoints[0]))}`;
  expect(await command(syncer, ['failback', '--dry-run', ...options], 3)).toContain(confirmation);
  for (const argument of [confirmation, 'failback']) {
    const args = await nextCommand(syncer);
    expect(args).toContain(argument);
    await outputOf([...args, '--yes']);
  }
  await expectFlow(b, a, 'after');
  expect(await a.etcdctl(['get', 'at-', '--prefix', '--keys-only'])).toBe('at-b\n\n');
  const lists = readdirSync(syncer.dataDir).filter(name => name.startsWith('failback-'));
  expect(readFileSync(join(syncer.dataDir, `${lists}`, 'changes.jsonl'), 'utf8')).toContain('at-a');
  await command(syncer, [...PROMOTE, ...options]);
  await command(syncer, ['failback', '--yes', ...options]);
  await expectFlow(a, b, 'back');
});

test.each(['raft', 'watch'])(
  'an empty data directory continues the grace, and reports a lost backup (%s)',
  async source => {
    await using a = await EtcdCluster.start({ programs });
    await using b = await EtcdCluster.start({ programs });
    const options = optionsFor(a, b).filter(option => source === 'raft' || option !== '--join');
    options.push(`--source=${source}`);
    await using syncer = await Syncer.create(options);
    const lease = (await a.etcdctl(['lease', 'grant', '30'])).split(' ')[1];
    await a.etcdctl(['put', 'leased', '1', `--lease=${lease}`]);
    syncer.start();
    await syncer.caughtUp();
    await command(syncer, [...PROMOTE, '--lease-grace=180', ...options]);
    const restartEmpty = async (before?: () => Promise<unknown>) => {
      await syncer.kill('SIGKILL');
      await before?.();
      rmSync(syncer.dataDir, { recursive: true });
      syncer.start();
    };
    await restartEmpty(async () => await a.members[0]?.stop('SIGKILL'));
    await syncer.until(({ verdict }) => JSON.stringify(verdict).includes('"needs":"old-primary"'));
    a.members[0]?.start();
    await syncer.until(({ promotion }) => promotion?.lease_grace?.leases === 1);
    const args = await nextCommand(syncer);
    expect(args).toContain('failback');
    await restartEmpty(() => command(syncer, ['failback', '--yes', ...options]));
    await expectFlow(b, a, 'after');
    expect(syncer.output).toContain('OLD_SOURCE_UNSAVED');
  },
);
