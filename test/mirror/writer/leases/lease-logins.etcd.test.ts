// @module-tag ci

import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, type OnTestFinishedHandler, test } from 'vitest';
import { toNumber } from '../../../../src/etcd/client/int64.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { GrpcProxy } from '../../../kit/grpc-proxy.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { until } from '../../../kit/until.ts';
import { both } from '../../../replication/bad-input-helpers.ts';
import { grant, Rig } from '../rig.ts';

const programs = both.destination;
const ROOT = { user: 'root', password: 'secret' };
const TTL = 5;
const ID = 7n;

/** Starts a cluster that requires a login to renew a lease. */
async function withAuth(...flags: string[]): Promise<EtcdCluster> {
  const cluster = await EtcdCluster.start({ programs, flags });
  await cluster.etcdctl(['user', 'add', `${ROOT.user}:${ROOT.password}`]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [`--user=${ROOT.user}:${ROOT.password}`];
  return cluster;
}

async function leased(endpoints: readonly string[]): Promise<Rig> {
  const rig = new Rig({ endpoints, ...ROOT, skipsAuth: true });
  await rig.start();
  await rig.write([grant(ID, TTL), rig.put('leased', 'value', ID)]);
  return rig;
}

/** Returns the flag for short-lived JWTs, signed with a key generated for the test. */
function jsonWebTokens(
  ttlSeconds: number,
  onTestFinished: (done: OnTestFinishedHandler) => void,
): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-jwt-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const keys = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const files = { 'pub-key': join(dir, 'public'), 'priv-key': join(dir, 'private') };
  writeFileSync(files['pub-key'], keys.publicKey.export({ type: 'spki', format: 'pem' }));
  const secret = keys.privateKey.export({ type: 'pkcs1', format: 'pem' });
  writeFileSync(files['priv-key'], secret, { mode: 0o600 });
  const named = Object.entries(files).map(([name, file]) => `${name}=${file}`);
  return `--auth-token=jwt,${named.join(',')},sign-method=RS256,ttl=${ttlSeconds}s`;
}

// These tests mostly wait, so they run concurrently.
describe.concurrent('leases and logins', () => {
  test('keeps short leases alive while the token expires repeatedly and nothing is written', async ({
    onTestFinished,
  }) => {
    await using cluster = await withAuth(jsonWebTokens(3, onTestFinished));
    await using rig = await leased(cluster.endpoints);
    await sleep(4 * TTL * 1_000);
    expect(rig.leases.stats.lost).toBe(0);
    expect(await cluster.etcdctl(['get', 'leased'])).toContain('value');
    // The connection is shared with other requests, so it must stay open.
    expect(rig.codes()).not.toContain('DEST_UNREACHABLE');
  });

  test('keeps leases alive after a restarted member has forgotten the token', async () => {
    await using cluster = await withAuth();
    await using rig = await leased(cluster.endpoints);
    await cluster.members[0]?.stop();
    cluster.members[0]?.start();
    await cluster.ready();
    await sleep(3 * TTL * 1_000);
    expect(rig.leases.stats.lost).toBe(0);
    expect(await cluster.etcdctl(['get', 'leased'])).toContain('value');
  });

  nightlyTest('variant')(
    'reports a proxy that renews no leases, restores the keys, and loses none if a member is also listed',
    async () => {
      await using cluster = await withAuth();
      await using proxy = await GrpcProxy.start({ programs, endpoints: cluster.endpoints });
      {
        await using rig = await leased([proxy.url]);
        await until(() => rig.codes().includes('DEST_LEASES_END'), 'DEST_LEASES_END');
        await until(() => rig.codes().includes('DEST_LEASE_LOST'), 'the lease to be restored');
        expect(await cluster.etcdctl(['get', 'leased'])).toContain('value');
        expect(rig.leases.stats.lost).toBeGreaterThan(0);
        await cluster.etcdctl(['del', '', '--prefix']);
        await rig.client.leaseRevoke(ID);
      }
      await using rig = new Rig({
        endpoints: [proxy.url, ...cluster.endpoints],
        ...ROOT,
        skipsAuth: true,
      });
      await rig.start();
      await rig.write([grant(ID, 30), rig.put('leased', 'value', ID)]);
      await until(() => rig.codes().includes('DEST_LEASES_END'), 'DEST_LEASES_END');
      await sleep(30_000);
      expect(rig.leases.stats.lost).toBe(0);
      const { TTL: left } = await rig.client.leaseTimeToLive(ID, false);
      expect(toNumber(left)).toBeGreaterThan(15);
    },
  );
});
