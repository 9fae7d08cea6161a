// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { changeRootPassword } from '../kit/root-password.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { run } from './rehearsal-kit.ts';

/* Invariant 37: a standby is never more open than its primary, and a pair changes access only to its own keys. */

const programs = await binariesFor('3.6');
const ENABLE = ['user add root:a', 'user grant-role root root', 'auth enable'];
const AS_ROOT = '--source-user=root:a';
const READER = [
  'role add reader',
  'role grant-permission reader read / --prefix',
  'user add intern:pw',
  'user grant-role intern reader',
];

function startPair(syncerArgs: readonly string[], isWatched = false): Promise<Pair> {
  const flags = ['--bcrypt-cost=4'];
  const clusters = { source: programs, destination: programs };
  return Pair.start({
    ...clusters,
    sourceFlags: flags,
    destinationFlags: flags,
    syncerArgs,
    isWatched,
  });
}

async function enableAuth(source: EtcdCluster): Promise<void> {
  await run(source, ...ENABLE);
  source.ctlFlags = ['--user=root:a'];
}

/** Returns the value, or etcd's refusal. */
function read(cluster: EtcdCluster, key: string, login?: string): Promise<string> {
  const user = login === undefined ? [] : [`--user=${login}`];
  return cluster.etcdctl(['get', key, '--print-value-only', ...user]).then(
    value => value.trim(),
    (error: unknown) =>
      /user name is empty|permission denied|authentication failed/.exec(`${error}`)?.[0] ??
      `${error}`,
  );
}

async function untilValue(cluster: EtcdCluster, key: string, login?: string): Promise<void> {
  await until(async () => (await read(cluster, key, login)) === 'v', key);
}

async function untilBad(syncer: Syncer, text: RegExp): Promise<void> {
  await syncer.until(({ verdict }) => verdict?.state === 'bad' && text.test(verdict.text));
}

async function command(...args: string[]): Promise<{ code: number | null; output: string }> {
  await using program = new Program(args);
  return { code: await program.exited(), output: program.stdout + program.stderr };
}

test('keys wait for auth that is enabled later, also across a restart, until etcd-syncer has a login', async () => {
  await using pair = await startPair([AS_ROOT]);
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await enableAuth(source);
  await run(source, 'put secret v');
  await untilBad(syncer, /^Keys wait, because the primary requires a login/);
  expect(
    await command('promote', '--accept-loss', '--yes', `--data-dir=${syncer.dataDir}`),
  ).toEqual({
    code: 3,
    output: expect.stringContaining('auth settle auth:enable'),
  });
  await syncer.kill('SIGTERM');
  syncer.start();
  await syncer.until(({ lag, positions }) => lag.entries > 0 && (positions.checkpoint ?? 0) > 0);
  await untilBad(syncer, /^Keys wait/);
  expect(await read(destination, 'secret')).toBe('');
  await syncer.kill('SIGTERM');

  syncer.start(['--dest-user=new:pw']);
  await untilValue(destination, 'secret', 'root:a');
  expect(await read(destination, 'secret')).toBe('user name is empty');
  await syncer.until(({ auth_held }) => auth_held.length === 0);
});

test('a first copy waits for auth, and a standby that is already open keeps replicating with a bad status', async () => {
  await using pair = await startPair([AS_ROOT]);
  const { source, destination, syncer } = pair;
  // The source's log has this key before the entry that enables auth.
  await run(source, 'put first v');
  await enableAuth(source);
  syncer.start();
  await untilBad(syncer, /^Keys wait/);
  expect(await read(destination, 'first')).toBe('');
  await command('auth', 'settle', 'auth:enable', `--data-dir=${syncer.dataDir}`);
  await untilValue(destination, 'first');
  await syncer.kill('SIGTERM');

  syncer.start();
  await run(source, 'put second v');
  await untilValue(destination, 'second');
  await untilBad(syncer, /anybody can read its keys/);
});

test('keys wait while the standby accepts the withdrawn password that etcd-syncer logs in with', async () => {
  await using pair = await startPair([]);
  const { source, destination, syncer } = pair;
  await enableAuth(source);
  syncer.start([AS_ROOT, '--dest-user=root:a']);
  await syncer.caughtUp();
  await changeRootPassword(source, 'a', 'b');
  await run(source, 'put secret v');
  await untilBad(syncer, /password of root that the primary has withdrawn/);
  await syncer.until(({ lag }) => lag.entries > 0);
  expect(await read(destination, 'secret', 'root:a')).toBe('');
  await syncer.kill('SIGTERM');

  await changeRootPassword(destination, 'a', 'b');
  syncer.start(['--source-user=root:b', '--dest-user=root:b']);
  await untilValue(destination, 'secret');
  expect((await syncer.status()).auth_held).toEqual([]);
});

test("a watch that may not read the users copies nothing until the standby's auth is enabled", async () => {
  await using pair = await startPair(
    ['--source-user=intern:pw', '--prefix=/app/', '--dest-user=root:b'],
    true,
  );
  const { source, destination, syncer } = pair;
  await run(source, ...READER, 'put /app/k v');
  await enableAuth(source);
  syncer.start();
  await untilBad(syncer, /^Keys wait/);
  expect(await read(destination, '/app/k')).toBe('');
  await run(destination, 'user add root:b', 'user grant-role root root', 'auth enable');
  await untilValue(destination, '/app/k', 'root:b');
});

test('a watch without a login stops writing once auth is enabled, and goes on with logins', async () => {
  await using pair = await startPair([], true);
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await enableAuth(source);
  await syncer.until(({ auth_held }) => auth_held.length > 0);
  await run(source, 'put secret v');
  await syncer.until(({ lag }) => lag.entries > 0);
  await syncer.kill('SIGTERM');
  expect(await read(destination, 'secret')).toBe('');

  syncer.start([AS_ROOT, '--dest-user=new:pw']);
  await untilValue(destination, 'secret', 'root:a');
  expect(await read(destination, 'secret')).toBe('user name is empty');
});

test('bootstrap writes no protected key to an open standby', async () => {
  using folder = new Folder();
  await using pair = await startPair([]);
  const { source, destination } = pair;
  await enableAuth(source);
  await run(source, 'put secret v');
  await source.etcdctl(['snapshot', 'save', folder.path('backup.db')]);
  const args = [
    'bootstrap',
    `--snapshot=${folder.path('backup.db')}`,
    `--data-dir=${pair.syncer.dataDir}`,
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${destination.endpoints}`,
    AS_ROOT,
  ];
  expect((await command(...args)).output).toContain('keys wait, because');
  expect(await read(destination, 'secret')).toBe('');
  expect(await command(...args, '--dest-user=new:pw')).toMatchObject({ code: 0 });
  expect(await read(destination, 'secret', 'root:a')).toBe('v');
  expect(await read(destination, 'secret')).toBe('user name is empty');
});

test("a shared destination keeps its root, its auth setting and its other tenants' keys", async () => {
  await using pair = await startPair([
    AS_ROOT,
    '--dest-user=syncer:pw',
    '--prefix=/app/',
    '--dest-prefix=/dr/',
  ]);
  const { source, destination, syncer } = pair;
  await run(source, ...READER, 'put /app/k v');
  await enableAuth(source);
  await run(destination, 'put /billing/card v', 'user add syncer:pw', 'user add root:b');
  await run(destination, 'user grant-role syncer root', 'user grant-role root root', 'auth enable');
  syncer.start();
  await untilValue(destination, '/dr/k', 'intern:pw');
  await run(source, 'auth disable');
  source.ctlFlags = [];
  await run(source, 'put /app/later v');
  await untilValue(destination, '/dr/later', 'intern:pw');
  const logins = [undefined, 'intern:pw', 'root:a', 'root:b'];
  expect(await Promise.all(logins.map(login => read(destination, '/billing/card', login)))).toEqual(
    ['user name is empty', 'permission denied', 'authentication failed', 'v'],
  );
});

test('a pair that has copied all users stops doing so at a shared destination, and names them', async () => {
  await using pair = await startPair([AS_ROOT, '--dest-user=syncer:pw', '--prefix=/app/']);
  const { source, destination, syncer } = pair;
  await run(source, ...READER, 'put /app/k v');
  await enableAuth(source);
  syncer.start();
  await untilValue(destination, '/app/k', 'intern:pw');
  await syncer.caughtUp();
  await syncer.kill('SIGTERM');
  await destination.etcdctl(['put', '/billing/card', 'v', '--user=syncer:pw']);

  syncer.start();
  const { auth_held } = await syncer.until(({ auth_held }) => auth_held.length === 2);
  expect(auth_held.map(({ subject }) => subject).sort()).toEqual(['intern', 'root']);
  await run(source, 'user add late:pw', 'user grant-role late root', 'put /app/later v');
  await untilValue(destination, '/app/later', 'syncer:pw');
  expect(await read(destination, '/billing/card', 'late:pw')).toBe('authentication failed');
  await changeRootPassword(source, 'a', 'b');
  await untilBad(syncer, /password of root/);
});
