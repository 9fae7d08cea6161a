// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { rmSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { until } from '../../../kit/until.ts';
import { OperatorToken } from '../../check/operator-token.ts';
import { Ensemble } from './kit/ensemble.ts';
import { shellWith, stopWithKeys, waitForKeys } from './kit/expect-keys.ts';
import { write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const AS_CLIENT = { way: 'client', tickTime: 1_000 } as const;

async function run(...args: readonly string[]): Promise<string> {
  await using program = new Program(args);
  expect(await program.exited(), program.stdout + program.stderr).toBe(0);
  return program.stdout;
}

describe('following ZooKeeper as a client', () => {
  nightlyTest('foreign-program')(
    'works from preflight to promotion, and status shows that it follows as a client',
    async () => {
      using token = new OperatorToken();
      const args = [
        token.flag,
        '--prefix=/dubbo',
        '--prefix=/dubbo2',
        '--exclude-prefix=/dubbo/config',
      ];
      await using pair = await RegistryPair.start({ ...AS_CLIENT, args });
      const { syncer, destination } = pair;
      const http = `--http-listen=${syncer.httpAddress}`;
      const all = [...pair.args, http, `--data-dir=${syncer.dataDir}`];
      await using shell = await shellWith(pair.ensemble, '/dubbo', '/dubbo/config', '/other');
      expect(await run('preflight', '--verbose', ...all)).toContain('can be watched as a client');
      syncer.start();
      await syncer.caughtUp();
      await shell.run('multi a create:/dubbo2:1 create:/dubbo2/x:1 create:/dubbo/config/x:1');
      // A session's lease is revoked with its last node and granted again with the next.
      for (let round = 0; round < 2; round += 1) {
        await shell.run('create a EPHEMERAL /dubbo/p 1');
        await waitForKeys(pair, '/dubbo', '/dubbo/p', '/dubbo2', '/dubbo2/x');
        expect(await run('check', ...pair.args, http)).toContain('No differences');
        await shell.run('delete a /dubbo/p');
        const leases = (): Promise<string> => destination.etcdctl(['lease', 'list']);
        await until(async () => (await leases()).includes('found 0'), 'the lease to be revoked');
      }
      expect(await run('status', http, token.flag)).toContain('connected as a client');
      await run('promote', ...all);
      await waitForKeys(pair, '/dubbo', '/dubbo2', '/dubbo2/x');
    },
  );

  nightlyTest('variant')(
    'does not mistake new prefixes, a switch of ports or a deleted root for a different history',
    async () => {
      await using pair = await RegistryPair.start(AS_CLIENT);
      const { syncer, ensemble } = pair;
      await using shell = await shellWith(ensemble, '/a', '/b', '/b/old', '/c');
      await shell.run('create a EPHEMERAL /a/p 1');
      const both = ['--prefix=/a', '--prefix=/b', '--on-nonempty=prune'];
      const runAndExpect = async (
        args: readonly string[],
        ...keys: readonly string[]
      ): Promise<void> => {
        syncer.start(args);
        await syncer.caughtUp();
        await stopWithKeys(pair, ...keys);
      };
      await runAndExpect(['--prefix=/a'], '/a', '/a/p');
      await runAndExpect(both, '/a', '/a/p', '/b', '/b/old');
      await runAndExpect([...both, ...ensemble.flags('observer')], '/a', '/a/p', '/b', '/b/old');
      await shell.run('multi a delete:/b/old delete:/b');
      await runAndExpect(both, '/a', '/a/p');
      const provider = await pair.destination.etcdctl(['get', '/a/p', '-w', 'fields']);
      expect(provider).toContain('"Version" : 1\n');
    },
  );

  nightlyTest('foreign-program')(
    'a prefix with only ephemeral children may be recreated while the syncer is stopped',
    async () => {
      await using pair = await RegistryPair.start({ ...AS_CLIENT, args: ['--prefix=/services/a'] });
      const { syncer, ensemble } = pair;
      await using shell = await shellWith(ensemble, '/services');
      await shell.run('create a PERSISTENT /services/a');
      await shell.run('create a EPHEMERAL /services/a/old 1');
      syncer.start();
      await syncer.caughtUp();
      await syncer.kill('SIGTERM');
      await shell.run('multi a delete:/services/a/old delete:/services/a');
      await shell.run('create a PERSISTENT /services/a');
      await shell.run('create a EPHEMERAL /services/a/new 1');
      syncer.start();
      await waitForKeys(pair, '/services/a', '/services/a/new');
    },
  );

  test('stops on an unreadable node without deleting any key', async () => {
    await using pair = await RegistryPair.start(AS_CLIENT);
    const { syncer } = pair;
    await using shell = await shellWith(pair.ensemble, '/a', '/a/x');
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill();
    await shell.run('hide a /a');
    syncer.start();
    expect(await syncer.exited()).toBe(3);
    expect(syncer.output).toContain('SOURCE_PERMISSION');
    await waitForKeys(pair, '/a', '/a/x');
  });

  test('without the data directory, follows the same ensemble and refuses a different one', async () => {
    await using pair = await RegistryPair.start(AS_CLIENT);
    await using other = await Ensemble.start();
    const { syncer } = pair;
    await using _ = await shellWith(pair.ensemble, '/a', '/a/x');
    await write(other, 100);
    for (let attempt = 0; attempt < 2; attempt += 1) {
      syncer.start();
      await syncer.caughtUp();
      await syncer.kill();
      rmSync(syncer.dataDir, { recursive: true });
    }
    syncer.start(other.flags('client'));
    expect(await syncer.exited()).toBe(3);
    expect(syncer.output).toContain('SOURCE_HISTORY_DIVERGED');
    await waitForKeys(pair, '/a', '/a/x');
  });

  nightlyTest('other-release')(
    'fails with ZOOKEEPER_NO_WATCH on 3.5, which has no recursive watches',
    async () => {
      await using pair = await RegistryPair.start({ ...AS_CLIENT, version: '3.5.10' });
      pair.syncer.start();
      expect(await pair.syncer.exited()).toBe(3);
      expect(pair.syncer.output).toContain('ZOOKEEPER_NO_WATCH');
    },
  );
});
