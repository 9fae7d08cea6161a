// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { cpSync, rmSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { firstVariant, nightlyTest } from '../../../kit/nightly.ts';
import { until } from '../../../kit/until.ts';
import { Folder } from '../../../storage/snapshot/file.ts';
import { Shell } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const value = (text: string): string => Buffer.from(text).toString('base64');

/** Grants a lease at the destination and returns its ID in hexadecimal. */
async function grant({ destination }: RegistryPair, seconds: number): Promise<string> {
  const printed = await destination.etcdctl(['lease', 'grant', String(seconds)]);
  // Strip leading zeros to match `RegistryPair.keys`.
  return /lease 0*([0-9a-f]+) granted/.exec(printed)?.[1] ?? '';
}

describe('a registry in ZooKeeper', () => {
  test('maps sessions to leases and every kind of node to a key', async () => {
    await using pair = await RegistryPair.start({
      properties: ['znode.container.checkIntervalMs=500'],
      args: ['--lease-ttl-floor=0'],
    });
    const { syncer, destination } = pair;
    await using shell = new Shell(pair.ensemble);
    const [first = '', timeoutMs] = (await shell.run('open a 7000')).split(' ');
    await shell.run('create a PERSISTENT /s');
    await shell.run('create a EPHEMERAL /s/before 1');
    syncer.start();
    await syncer.caughtUp();
    const second = (await shell.run('open b 9000')).split(' ')[0] ?? '';
    const sequential = await shell.run('create b EPHEMERAL_SEQUENTIAL /s/n- 2');
    await shell.run('create b CONTAINER /s/container');
    await shell.run('create b PERSISTENT_WITH_TTL /s/ttl 3');
    await shell.run('create b PERSISTENT /s/kept 4');
    await until(async () => (await pair.keys()).has('/s/kept'), 'the last node');
    const lease = (session: string): string =>
      BigInt.asUintN(63, BigInt(`0x${session}`)).toString(16);
    expect(sequential).toBe('/s/n-0000000001');
    const keys = await pair.keys();
    expect(keys.get('/s')).toEqual({ value: '', lease: '0' });
    expect(keys.get('/s/before')).toEqual({ value: value('1'), lease: lease(first) });
    expect(keys.get(sequential)).toEqual({ value: value('2'), lease: lease(second) });
    expect(keys.get('/s/kept')).toEqual({ value: value('4'), lease: '0' });
    const ttl = await destination.etcdctl(['lease', 'timetolive', lease(first)]);
    expect(ttl).toContain(`granted with TTL(${Number(timeoutMs) / 1_000}s)`);
    // The server deletes the container once it is empty, and the TTL node once it expires.
    await shell.run('create b PERSISTENT /s/container/child');
    await shell.run('delete b /s/container/child');
    await until(async () => {
      const now = await pair.keys();
      return !now.has('/s/container') && !now.has('/s/ttl');
    }, 'the server to delete them');
    await shell.run('close b');
    await until(
      async () => !(await pair.keys()).has(sequential),
      "the session's node to be deleted",
    );
    await until(async () => {
      const leases = await destination.etcdctl(['lease', 'list']);
      return leases.includes(lease(first)) && !leases.includes(lease(second));
    }, "the session's lease to be revoked");
    expect(await pair.differences()).toEqual([]);
  });

  test.each(firstVariant(['observer', 'client']))(
    "as %s, does not mistake keys that it wrote just before a crash for another client's",
    async way => {
      await using pair = await RegistryPair.start({ way, args: ['--on-nonempty=merge'] });
      const { syncer, destination } = pair;
      await destination.etcdctl(['put', '/r/theirs', 'x', `--lease=${await grant(pair, 600)}`]);
      await using shell = new Shell(pair.ensemble);
      await shell.run('open a 30000');
      await shell.run('create a PERSISTENT /r');
      syncer.start();
      await syncer.caughtUp();
      await syncer.kill('SIGTERM');
      using older = new Folder();
      cpSync(syncer.dataDir, older.path('data'), { recursive: true });
      syncer.start();
      await syncer.caughtUp();
      await shell.run('open b 30000');
      await shell.run('create b EPHEMERAL /r/replaced old');
      await shell.run('create b EPHEMERAL /r/ephemeral');
      await shell.run('create b PERSISTENT /r/persistent');
      await until(async () => (await pair.keys()).has('/r/persistent'), 'the last node');
      // The crash: the destination has these nodes, and the state does not.
      await syncer.kill();
      rmSync(syncer.dataDir, { recursive: true });
      cpSync(older.path('data'), syncer.dataDir, { recursive: true });
      await destination.etcdctl(['put', '/r/theirs-too', 'x']);
      await shell.run('close b');
      await shell.run('delete a /r/persistent');
      await shell.run('create a PERSISTENT /r/replaced new');
      syncer.start();
      await syncer.caughtUp();
      expect(await pair.differences()).toEqual([
        '/r/theirs: unexpected key',
        '/r/theirs-too: unexpected key',
      ]);
    },
  );

  nightlyTest('variant')('applies a multi as one etcd transaction', async () => {
    await using pair = await RegistryPair.start();
    const { syncer, destination } = pair;
    await using shell = new Shell(pair.ensemble);
    await shell.run('open a 7000');
    await shell.run('create a PERSISTENT /m');
    syncer.start();
    await syncer.caughtUp();
    await shell.run('multi a create:/m/a:1 set:/m:2 create:/m/b:3 delete:/m/a create:/m/c:4');
    await expect(shell.run('multi a create:/m/d:1 delete:/m/none')).rejects.toThrow('NONODE');
    await until(async () => (await pair.keys()).has('/m/c'), 'the transaction');
    const found = JSON.parse(
      await destination.etcdctl(['get', '/m', '--prefix', '--write-out=json']),
    ) as { kvs: { mod_revision: number }[] };
    expect(found.kvs.length).toBe(3);
    expect(new Set(found.kvs.map(({ mod_revision }) => mod_revision)).size).toBe(1);
    expect(await pair.differences()).toEqual([]);
  });

  nightlyTest('variant')(
    'matches prefixes as whole path segments and rewrites them at the destination',
    async () => {
      await using pair = await RegistryPair.start({
        args: ['--prefix=/dubbo', '--exclude-prefix=/dubbo/config', '--dest-prefix=/zk/dubbo'],
      });
      const { syncer, destination } = pair;
      await using shell = new Shell(pair.ensemble);
      await shell.run('open a 7000');
      for (const path of [
        '/dubbo',
        '/dubbo/config',
        '/dubbo/config/x',
        '/dubbo/configurators',
        '/dubbo2',
      ]) {
        await shell.run(`create a PERSISTENT ${path} 1`);
      }
      await destination.etcdctl(['put', '/zk/dubbo2/other', 'theirs']);
      syncer.start();
      await syncer.caughtUp();
      await shell.run('create a PERSISTENT /dubbo/configurators2 1');
      await shell.run('create a PERSISTENT /dubbo/config/y 1');
      await shell.run('create a EPHEMERAL /dubbo/last 1');
      await until(async () => (await pair.keys()).has('/zk/dubbo/last'), 'the last node');
      expect([...(await pair.keys()).keys()]).toEqual([
        '/zk/dubbo',
        '/zk/dubbo/configurators',
        '/zk/dubbo/configurators2',
        '/zk/dubbo/last',
        '/zk/dubbo2/other',
      ]);
    },
  );

  test("deletes a removed node's key in a shared destination, even after the data directory was lost", async () => {
    await using pair = await RegistryPair.start({ args: ['--on-nonempty=merge'] });
    const { syncer } = pair;
    await using shell = new Shell(pair.ensemble);
    await shell.run('open a 30000');
    for (const path of ['/stays', '/goes']) await shell.run(`create a EPHEMERAL ${path} ours`);
    syncer.start();
    await until(async () => (await pair.keys()).has('/goes'), 'the key');
    await syncer.caughtUp();
    await syncer.kill();
    rmSync(syncer.dataDir, { recursive: true });
    await shell.run('delete a /goes');
    syncer.start();
    await until(async () => !(await pair.keys()).has('/goes'), 'the key to be deleted', 30_000);
    expect([...(await pair.keys()).keys()]).toEqual(['/stays']);
  });

  nightlyTest('variant')(
    'a restart after a merge deletes the keys of removed nodes, and does not warn that they are kept',
    async () => {
      await using pair = await RegistryPair.start({ args: ['--on-nonempty=merge'] });
      const { syncer } = pair;
      await using shell = new Shell(pair.ensemble);
      await shell.run('open a 30000');
      for (const path of ['/stays', '/goes']) await shell.run(`create a PERSISTENT ${path}`);
      syncer.start();
      await until(async () => (await pair.keys()).has('/goes'), 'the key');
      await syncer.caughtUp();
      await syncer.kill('SIGTERM');
      await shell.run('delete a /goes');
      syncer.start();
      await until(async () => !(await pair.keys()).has('/goes'), 'the key to be deleted', 30_000);
      expect(syncer.output).not.toContain('look like foreign keys');
    },
  );

  test('leaves alone the keys of a provider that registers on both sides', async () => {
    await using pair = await RegistryPair.start({ args: ['--on-nonempty=merge'] });
    const { syncer, destination } = pair;
    await using shell = new Shell(pair.ensemble);
    await shell.run('open a 7000');
    await shell.run('create a PERSISTENT /p');
    const providerLease = await grant(pair, 600);
    const register = async (key: string): Promise<void> => {
      await destination.etcdctl(['put', key, 'theirs', `--lease=${providerLease}`]);
    };
    // The provider registers before the initial copy, before its node is created, and after it.
    await register('/p/first');
    await shell.run('create a EPHEMERAL /p/first ours');
    syncer.start();
    await syncer.caughtUp();
    await register('/p/second');
    await shell.run('create a EPHEMERAL /p/second ours');
    await shell.run('create a EPHEMERAL /p/third ours');
    await until(async () => (await pair.keys()).has('/p/third'), 'the third node');
    await register('/p/third');
    await shell.run('create a EPHEMERAL /p/fourth ours');
    await shell.run('set a /p/third again');
    await shell.run('create a PERSISTENT /p/last');
    await until(async () => (await pair.keys()).has('/p/last'), 'the last node');
    const providerRow = { value: value('theirs'), lease: providerLease };
    const providerKeys = ['/p/first', '/p/second', '/p/third'];
    const before = await pair.keys();
    for (const key of providerKeys) expect(before.get(key)).toEqual(providerRow);
    expect(before.get('/p/fourth')?.value).toBe(value('ours'));
    // If a provider leaves only the destination, the key for its node is restored.
    const brief = await grant(pair, 600);
    await destination.etcdctl(['put', '/p/fourth', 'theirs', `--lease=${brief}`]);
    await destination.etcdctl(['lease', 'revoke', brief]);
    await until(
      async () => (await pair.keys()).get('/p/fourth')?.value === value('ours'),
      'the key to be restored',
    );
    await shell.run('close a');
    await until(
      async () => !(await pair.keys()).has('/p/fourth'),
      "the session's node to be deleted",
    );
    const after = await pair.keys();
    for (const key of providerKeys) expect(after.get(key)).toEqual(providerRow);
    // After a restart, the comparison keeps other writers' keys and restores a replicated key that
    // was deleted in the meantime.
    await syncer.kill('SIGTERM');
    await destination.etcdctl(['put', '/p/foreign', 'theirs']);
    await destination.etcdctl(['del', '/p/last']);
    syncer.start();
    await syncer.caughtUp();
    expect((await pair.keys()).get('/p/last')).toEqual({ value: '', lease: '0' });
    expect((await pair.keys()).get('/p/foreign')?.value).toBe(value('theirs'));
    for (const key of providerKeys) expect((await pair.keys()).get(key)).toEqual(providerRow);
  });
});
