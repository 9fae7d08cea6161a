// @module-tag ci

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import {
  enableAuth,
  outgrowLog,
  ROOT_PASSWORD,
  readUsers,
  releasePairs,
  shortLogFlags,
} from './auth-helpers.ts';
import { both, waitForValue } from './bad-input-helpers.ts';

const pairs = await releasePairs(
  [['3.5.30', '3.5.30']],
  [
    ['3.4.23', '3.5.30'],
    ['3.6.14', '3.7.1'],
  ],
);
const DESTINATION_ACCOUNTS = ['user theirs: theirs', 'role theirs: '];

test.each(pairs)(
  "with --auth=skip, neither the log nor a snapshot changes the destination's auth settings, %s",
  async (_, source, destination) => {
    await using pair = await Pair.start({
      source,
      destination,
      sourceFlags: ['--bcrypt-cost=4', ...shortLogFlags(source)],
      syncerArgs: ['--auth=skip', '--source-user=root'],
      syncerOptions: { env: { ETCD_SYNCER_SOURCE_PASSWORD: ROOT_PASSWORD } },
    });
    const destinationClient = new Etcd3({ hosts: pair.destination.endpoints });
    await destinationClient.auth.userAdd({ name: 'theirs', password: 'and-only-theirs' });
    await destinationClient.auth.roleAdd({ name: 'theirs' });
    await destinationClient.auth.userGrantRole({ user: 'theirs', role: 'theirs' });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const root = await enableAuth(pair);
    const expectAuthUnchanged = async (key: string): Promise<void> => {
      await root.put(key).value('1');
      await expect.poll(() => destinationClient.get(key), { timeout: 30_000 }).not.toBeNull();
      expect(await readUsers(destinationClient)).toEqual(DESTINATION_ACCOUNTS);
      const { auth_held } = await pair.syncer.status();
      expect(auth_held).toEqual([]);
    };
    // One user whose name exists on both sides, and one that is deleted.
    await root.auth.userAdd({ name: 'theirs', password: 'the-source-says' });
    await root.auth.userAdd({ name: 'gone', password: 'x' });
    await root.auth.userDelete({ name: 'gone' });
    await expectAuthUnchanged('by the log');

    await pair.syncer.kill('SIGTERM');
    await root.auth.userDelete({ name: 'theirs' });
    await root.auth.roleAdd({ name: 'more' });
    await outgrowLog(root, source);
    pair.syncer.start();
    await pair.syncer.until(({ phase }) => phase === 'replicating');
    expect(pair.syncer.output).toContain('"msg":"seeded"');
    await expectAuthUnchanged('by a snapshot');
    for (const client of [root, destinationClient]) client.close();
  },
);

nightlyTest('variant')(
  'switching back to --auth=replicate copies the users and roles that were skipped',
  async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start(['--auth=skip']);
    await pair.source.etcdctl(['role', 'add', 'reader']);
    await pair.source.etcdctl(['user', 'add', 'alice:her-password']);
    await pair.source.etcdctl(['user', 'grant-role', 'alice', 'reader']);
    await pair.source.etcdctl(['put', 'a', '1']);
    await waitForValue(pair.destination, 'a', '1');
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.destination.etcdctl(['user', 'get', 'alice'])).toContain('reader');
  },
);
