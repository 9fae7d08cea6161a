// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';
import { enableAuth, ROOT_PASSWORD, SYNCER_PASSWORD } from './auth-helpers.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const programs = release;

test('a held auth change is reported at each start, and applied by the first that has the permissions', async () => {
  const flags = ['--bcrypt-cost=4'];
  await using pair = await Pair.start({
    source: programs,
    destination: programs,
    sourceFlags: flags,
    destinationFlags: flags,
    syncerArgs: ['--source-user=root'],
    syncerOptions: {
      env: {
        ETCD_SYNCER_SOURCE_PASSWORD: ROOT_PASSWORD,
        ETCD_SYNCER_DEST_PASSWORD: SYNCER_PASSWORD,
      },
    },
  });
  const { syncer, destination } = pair;
  const root = await enableAuth(pair);
  try {
    // Without --dest-user, enabling auth at the destination would lock etcd-syncer out.
    syncer.start();
    await syncer.until(({ auth_held }) => auth_held.some(({ subject }) => subject === 'auth'));
    await syncer.kill('SIGTERM');
    syncer.start();
    await syncer.caughtUp();
    expect(syncer.output).toContain('still held');
    await syncer.kill('SIGTERM');

    syncer.start(['--dest-user=syncer']);
    await syncer.caughtUp();
    expect(syncer.output).toContain('no root role');
    await syncer.kill('SIGTERM');
    await destination.etcdctl(['user', 'add', `syncer:${SYNCER_PASSWORD}`]);
    await destination.etcdctl(['user', 'grant-role', 'syncer', 'root']);

    syncer.start(['--dest-user=syncer']);
    await syncer.caughtUp();
    expect((await syncer.status()).auth_held).toEqual([]);
    destination.ctlFlags = [`--user=root:${ROOT_PASSWORD}`];
    expect(await destination.etcdctl(['auth', 'status'])).toContain('Authentication Status: true');
    await root.put('a').value('b');
    await syncer.caughtUp();
    expect(await destination.etcdctl(['get', 'a', '--print-value-only'])).toContain('b');
  } finally {
    root.close();
  }
});
