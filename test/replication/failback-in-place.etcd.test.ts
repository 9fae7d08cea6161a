// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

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

test('with the watch source and a prefix, a failback holds only the users that it cannot bring up to date, and keys wait for their next password', async () => {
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

  // etcdctl reads a new password only from its standard input.
  const body = JSON.stringify({ name: 'same', password: 'new' });
  await fetch(`${b.endpoints[0]}/v3/auth/user/changepw`, { method: 'POST', body });
  await syncer.until(({ verdict }) => /password of same/.test(verdict?.text ?? ''));
  await b.etcdctl(['put', '/shop/secret', '1']);
  await syncer.until(({ lag }) => lag.entries > 0);
  expect(await a.etcdctl(['get', '/shop/secret'])).toBe('');
  await using settle = new Program([
    'auth',
    'settle',
    'auth:password',
    `--data-dir=${syncer.dataDir}`,
  ]);
  expect(await settle.exited(), settle.stderr).toBe(0);
  await until(async () => (await a.etcdctl(['get', '/shop/secret'])) !== '', 'the waiting key');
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
