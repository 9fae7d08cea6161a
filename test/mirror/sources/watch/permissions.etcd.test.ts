// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import type { EtcdBinaries } from '../../../kit/binaries-types.ts';
import { readContents } from '../../../kit/compare.ts';
import { Pair } from '../../../kit/pair.ts';
import { Program } from '../../../kit/program.ts';
import { releasesForLongSuites } from '../../../kit/releases.ts';
import { until } from '../../../kit/until.ts';
import {
  canLogIn,
  enableAuth,
  ROOT_PASSWORD,
  readUsers,
  SYNCER_PASSWORD,
} from '../../../replication/auth-helpers.ts';

const releases = await releasesForLongSuites(1);
const READER_PASSWORD = 'pw-of-the-reader-51ac';

/** Starts a source with auth enabled, whose user `reader` may read two prefixes. */
async function startPair(
  release: EtcdBinaries,
  user: string,
  args: readonly string[],
): Promise<Pair> {
  const pair = await Pair.start({
    source: release,
    destination: release,
    isWatched: true,
    syncerArgs: [`--source-user=${user}`, '--dest-user=syncer', ...args],
    syncerOptions: {
      env: {
        ETCD_SYNCER_SOURCE_PASSWORD: user === 'root' ? ROOT_PASSWORD : READER_PASSWORD,
        ETCD_SYNCER_DEST_PASSWORD: SYNCER_PASSWORD,
      },
    },
  });
  for (const command of [
    ['user', 'add', `syncer:${SYNCER_PASSWORD}`],
    ['role', 'add', 'root'],
    ['user', 'grant-role', 'syncer', 'root'],
  ]) {
    await pair.destination.etcdctl(command);
  }
  (await enableAuth(pair)).close();
  for (const command of [
    ['user', 'add', `reader:${READER_PASSWORD}`],
    ['role', 'add', 'some'],
    ['role', 'grant-permission', 'some', 'read', '/a/', '--prefix'],
    ['role', 'grant-permission', 'some', 'readwrite', '/b/', '--prefix'],
    ['user', 'grant-role', 'reader', 'some'],
  ]) {
    await pair.source.etcdctl(command);
  }
  return pair;
}

test.each(releases)(
  '$version: replicates the two prefixes that the user may read, with their leases',
  async release => {
    await using pair = await startPair(release, 'reader', ['--prefix=auto', '--auth=skip']);
    const { source, destination, syncer } = pair;
    const auth = { username: 'root', password: ROOT_PASSWORD };
    const root = new Etcd3({ hosts: source.endpoints, auth });
    const lease = root.lease(600);
    await root.put('/a/1').value('before');
    const unseen = root.lease(600);
    await unseen.put('/c/1').value('not ours');
    syncer.start();
    await syncer.caughtUp();
    await lease.put('/b/1').value('leased');
    await root
      .if('/a/1', 'Version', '>', 0)
      .then(root.put('/a/2').value('x'), root.put('/b/2').value('x'), root.put('/c/2').value('x'))
      .commit();
    await root.delete().key('/a/1');
    const keys = async (): Promise<string[]> => {
      const found = await readContents(destination.endpoints);
      return [...found.keys].map(([key, value]) => `${Buffer.from(key, 'hex')}: ${value}`);
    };
    await until(async () => (await keys()).length === 3, 'three keys');
    const hex = Buffer.from('x').toString('hex');
    expect((await keys()).sort()).toEqual([
      `/a/2: ${hex} lease 0`,
      `/b/1: ${Buffer.from('leased').toString('hex')} lease ${await lease.grant()}`,
      `/b/2: ${hex} lease 0`,
    ]);
    await syncer.until(({ watch }) => watch?.auth === false);
    await using check = new Program([
      'check',
      '--json',
      '--auth=skip',
      '--source=watch',
      '--prefix=auto',
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--dest-endpoints=${destination.endpoints.join(',')}`,
      `--source-user=reader:${READER_PASSWORD}`,
      `--dest-user=syncer:${SYNCER_PASSWORD}`,
    ]);
    const code = await check.exited();
    const report = JSON.parse(check.stdout);
    expect(report).toMatchObject({ differences: 0, compared: { keys: 3 } });
    // Only some releases let this user list the leases.
    expect([code, report.not_confirmed]).toEqual(
      report.compared.leases > 0 ? [0, []] : [3, [expect.stringContaining('--no-leases')]],
    );
    await lease.revoke();
    await unseen.revoke();
    root.close();
    await until(async () => (await keys()).length === 2, 'the leased key to be deleted');
    await until(
      async () => (await readContents(destination.endpoints)).leases.size === 0,
      'the lease to be revoked',
    );
  },
);

test.each(releases.filter(({ line }) => line !== '3.4'))(
  '$version: as root, replicates users with their passwords, and roles',
  async release => {
    await using pair = await startPair(release, 'root', []);
    const { source, destination, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    const auth = { username: 'syncer', password: SYNCER_PASSWORD };
    await until(
      async () => (await syncer.status()).auth_held.length === 0,
      'no auth change to be held',
    );
    const destinationClient = new Etcd3({ hosts: destination.endpoints, auth });
    const sourceClient = new Etcd3({
      hosts: source.endpoints,
      auth: { username: 'root', password: ROOT_PASSWORD },
    });
    await until(
      async () => await canLogIn(destinationClient, 'reader', READER_PASSWORD),
      'the reader to be able to log in',
    );
    await source.etcdctl(['user', 'passwd', 'reader', '--interactive=false'], 'another');
    await source.etcdctl(['role', 'revoke-permission', 'some', '/a/', '--prefix']);
    // The next database download waits 50 times as long as the first one took, and that can take
    // seconds on a busy machine.
    await until(
      async () => await canLogIn(destinationClient, 'reader', 'another'),
      'the new password to be replicated',
      200_000,
    );
    expect(await canLogIn(destinationClient, 'reader', READER_PASSWORD)).toBe(false);
    // The role changed after the password, so it may arrive with a later poll.
    await expect
      .poll(() => readUsers(destinationClient, ['syncer']), { timeout: 200_000 })
      .toEqual(await readUsers(sourceClient));
    destinationClient.close();
    sourceClient.close();
  },
);
