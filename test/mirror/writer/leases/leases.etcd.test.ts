// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LeaseSweep } from '../../../../src/mirror/writer/leases/lease-sweep.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { FaultLink } from '../../../kit/fault-link.ts';
import { releasesForLongSuites } from '../../../kit/releases.ts';
import { until } from '../../../kit/until.ts';
import { authChange, CLUSTER_ID, grant, Rig, revoke } from '../rig.ts';

const releases = await releasesForLongSuites(3);
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

/** Lease IDs use all 64 bits, and negative ones are valid. */
const idOf = (i: number): bigint => (i % 2 === 0 ? BigInt(i + 1) : -BigInt(i + 1) * 2n ** 40n);
const LEASES = 100;

describe.each(releases)('leases on etcd $version', programs => {
  let cluster: EtcdCluster;
  let reader: Etcd3;

  beforeAll(async () => {
    cluster = await EtcdCluster.start({ programs });
    reader = new Etcd3({ hosts: cluster.endpoints });
  });
  afterAll(async () => {
    reader.close();
    await cluster[Symbol.asyncDispose]();
  });

  async function leaseIds(): Promise<string[]> {
    const { leases } = await reader.leaseClient.leaseLeases();
    return leases.map(({ ID }) => ID).sort();
  }

  async function dropLease(id: bigint): Promise<void> {
    await reader.leaseClient.leaseRevoke({ ID: id.toString() });
  }

  test('the sweep revokes abandoned leases, but not replicated ones, short ones or those with keys', async () => {
    await using rig = new Rig({ endpoints: cluster.endpoints, leaseTtlFloor: 60 });
    await rig.start();
    await rig.write([grant(1n, 60)]);
    for (const [id, ttl] of [
      [2n, 60],
      [3n, 60],
      [4n, 59],
    ] as const) {
      await rig.client.leaseGrant(id, ttl);
    }
    await reader.put('__foreign').value('x').lease('3').exec();
    const stopped = new AbortController();
    let isDue = false;
    const sweep = new LeaseSweep({
      client: rig.client,
      leases: rig.leases,
      logger: rig.logger,
      signal: stopped.signal,
      isDue: () => isDue,
      intervalMs: 20,
    });
    const swept = sweep.run();
    try {
      await sleep(200);
      expect(await leaseIds()).toEqual(['1', '2', '3', '4']);
      isDue = true;
      await until(async () => !(await leaseIds()).includes('2'), 'the lease to be revoked');
      await sleep(200);
      expect(await leaseIds()).toEqual(['1', '3', '4']);
    } finally {
      stopped.abort();
      await swept;
    }
    for (const id of [1n, 3n, 4n]) await dropLease(id);
  });

  test('are granted with the TTL floor, attached to their keys and revoked after them', async () => {
    await using rig = new Rig({ endpoints: cluster.endpoints, leaseTtlFloor: 60 });
    await rig.start();
    await rig.write([grant(7n, 5), rig.put('a', '1', 7n)]);
    await rig.write([grant(-8n, 500), rig.put('b', '2', -8n)]);
    const ttlOf = async (id: string) =>
      Number((await reader.leaseClient.leaseTimeToLive({ ID: id })).grantedTTL);
    expect([await ttlOf('7'), await ttlOf('-8')]).toEqual([60, 500]);
    expect((await reader.get('b').exec()).kvs[0]?.lease).toBe('-8');

    // The key moves from lease 7 to lease -8 in the batch that revokes 7, so it must survive.
    rig.submit([rig.put('a', '3', -8n)]);
    rig.submit([revoke(7n)]);
    await rig.confirmAll();
    expect(await leaseIds()).toEqual(['-8']);
    expect(await reader.get('a').string()).toBe('3');
    // Revoked, granted again and used, with no wait in between.
    rig.submit([rig.delete('a'), rig.delete('b'), revoke(-8n)]);
    rig.submit([grant(-8n, 70)]);
    rig.submit([rig.put('c', '4', -8n)]);
    await rig.confirmAll();
    expect(await ttlOf('-8')).toBe(70);
    expect(
      (await reader.getAll().prefix('').exec()).kvs.map(kv => [String(kv.key), kv.lease]),
    ).toEqual(expect.arrayContaining([['c', '-8']]));
    expect(await reader.get('a').exists()).toBe(false);
    await rig.write([rig.delete('c'), revoke(-8n)]);
    expect(await leaseIds()).toEqual([]);
  });

  test('that a crashed process granted are revoked even if grant and revoke share a batch', async () => {
    await reader.leaseClient.leaseGrant({ ID: '11', TTL: 600 });
    await reader.leaseClient.leaseGrant({ ID: '12', TTL: 600 });
    await reader.leaseClient.leaseGrant({ ID: '13', TTL: 600 });
    await using rig = new Rig({ endpoints: cluster.endpoints, onNonempty: 'merge' });
    await rig.writer.open(at(0));
    rig.run();
    await rig.writer.reconcileLeases(rig.confirmed);
    // All entries are queued before the writer runs, so that they form one batch.
    rig.submit([grant(11n)]);
    rig.submit([revoke(11n)]);
    rig.submit([grant(12n)]);
    rig.submit([revoke(12n)]);
    rig.submit([grant(12n), rig.put('twelve', '1', 12n)]);
    await rig.confirmAll();
    // Lease 13 belongs only to the destination.
    expect(await leaseIds()).toEqual(['12', '13']);
    await rig.write([rig.delete('twelve'), revoke(12n)]);
    await dropLease(13n);
  });

  test('at startup, missing leases are restored with their keys and leftover ones are revoked', async () => {
    const endpoints = cluster.endpoints;
    const everything = (rig: Rig) =>
      Array.from({ length: LEASES }, (_, i) => [
        grant(idOf(i)),
        rig.put(`lease/${i}`, `v${i}`, idOf(i)),
      ]).flat();
    {
      await using rig = new Rig({ endpoints, onNonempty: 'merge' });
      await rig.writer.open(at(0));
      rig.run();
      await rig.writer.reconcileLeases(rig.confirmed);
      await rig.write(everything(rig));
    }
    for (let i = 0; i < LEASES; i += 3) await dropLease(idOf(i));
    await reader.leaseClient.leaseGrant({ ID: '12345', TTL: 600 });
    expect(await reader.getAll().prefix('lease/').count()).toBeLessThan(LEASES);

    await using rig = new Rig({ endpoints });
    rig.preload(everything(rig));
    await rig.writer.open(at(1));
    await rig.writer.revokeOrphaned([12345n, 54321n]);
    rig.run();
    await rig.writer.reconcileLeases(rig.confirmed);
    expect(await leaseIds()).toEqual(
      Array.from({ length: LEASES }, (_, i) => idOf(i).toString()).sort(),
    );
    const { kvs } = await reader.getAll().prefix('lease/').exec();
    expect(kvs.map(kv => [String(kv.key), String(kv.value), kv.lease]).sort()).toEqual(
      Array.from({ length: LEASES }, (_, i) => [`lease/${i}`, `v${i}`, idOf(i).toString()]).sort(),
    );
    expect(rig.leases.size).toBe(LEASES);
    // The position is unchanged, and later commits continue from it.
    expect(rig.writer.checkpoint?.index).toBe(1);
    await rig.write(
      Array.from({ length: LEASES }, (_, i) => [rig.delete(`lease/${i}`), revoke(idOf(i))]).flat(),
    );
    expect(await leaseIds()).toEqual([]);
  });
});

function at(index: number) {
  return { clusterId: CLUSTER_ID, confirmed: { index, term: index }, checkpointIndex: index };
}

describe('leases that the destination loses', () => {
  test('are restored with their confirmed keys when a keepalive detects the loss', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    const ids = Array.from({ length: LEASES }, (_, i) => idOf(i));
    await rig.write(ids.flatMap((id, i) => [grant(id, 3), rig.put(`k${i}`, 'old', id)]));
    await rig.write(ids.map((id, i) => rig.put(`k${i}`, 'new', id)));
    const reader = new Etcd3({ hosts: cluster.endpoints });
    try {
      await Promise.all(ids.map(id => reader.leaseClient.leaseRevoke({ ID: id.toString() })));
      await until(async () => {
        const { kvs } = await reader.getAll().prefix('k').exec();
        return kvs.length === LEASES && kvs.every(kv => String(kv.value) === 'new');
      }, 'all keys to be restored');
      expect(rig.codes()).toContain('DEST_LEASE_LOST');
      await rig.write([rig.put('after', '1', ids[0])]);
      expect((await reader.get('after').exec()).kvs[0]?.lease).toBe(ids[0]?.toString());
    } finally {
      reader.close();
    }
  });

  test('are restored before a batch that uses them is applied', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    await rig.write([grant(5n), grant(6n), rig.put('a', '1', 5n), rig.put('b', '1', 6n)]);
    const reader = new Etcd3({ hosts: cluster.endpoints });
    try {
      await reader.leaseClient.leaseRevoke({ ID: '5' });
      await reader.leaseClient.leaseRevoke({ ID: '6' });
      await rig.write([rig.put('c', '2', 5n), rig.put('d', '2', 6n)]);
      const { kvs } = await reader.getAll().prefix('').exec();
      expect(kvs.map(kv => `${kv.key} ${kv.lease}`).filter(line => !line.startsWith('__'))).toEqual(
        ['a 5', 'b 6', 'c 5', 'd 6'],
      );
      expect(rig.writer.stats.guardFailures).toBe(0);
    } finally {
      reader.close();
    }
  });

  test('do not bring back keys that a partly written entry has deleted', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints, maxTxnOps: 4 });
    await rig.start();
    const old = ['a', 'b', 'c', 'd'];
    await rig.write([grant(5n), ...old.map(key => rig.put(key, 'old', 5n))]);
    await cluster.etcdctl(['lease', 'revoke', '5']);
    await rig.write([rig.delete('a'), rig.delete('b'), rig.put('c', 'new'), rig.put('e', '1', 5n)]);
    expect(rig.writer.stats.splitEntries).toBe(2);
    expect(await cluster.etcdctl(['get', 'a', 'z'])).toBe('c\nnew\nd\nold\ne\n1\n');
    expect(rig.writer.consistent).toBe(true);
  });

  test('get their keys back even if the grant response is lost, at startup and later', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    const keys = async () =>
      (await cluster.etcdctl(['get', 'a', 'z', '--keys-only'])).split('\n').filter(Boolean);
    const bound = (rig: Rig) => [
      grant(5n),
      grant(6n),
      rig.put('a', '1', 5n),
      rig.put('b', '1', 6n),
    ];
    {
      await using before = new Rig({ endpoints: cluster.endpoints });
      await before.start();
      await before.write(bound(before));
    }
    for (const id of ['5', '6']) await cluster.etcdctl(['lease', 'revoke', id]);
    await using rig = new Rig({ endpoints: cluster.endpoints });
    rig.preload(bound(rig));
    await rig.writer.open(at(1));
    rig.loseNextGrant();
    rig.run();
    await rig.writer.reconcileLeases(rig.confirmed);
    expect(await keys()).toEqual(['a', 'b']);
    expect(rig.writer.consistent).toBe(true);

    await cluster.etcdctl(['lease', 'revoke', '5']);
    rig.loseNextGrant();
    await rig.write([rig.put('c', '1', 5n)]);
    expect(await keys()).toEqual(['a', 'b', 'c']);
  });

  test('are adopted, repaired and kept even if their keys do not fit in one response', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints, leaseTtlFloor: 600 });
    await rig.start();
    await rig.write([grant(5n, 600)]);
    const [value, lease] = [Buffer.from('1'), 5n];
    for (let i = 100; i < 230; i += 1) {
      await rig.client.put({ key: Buffer.alloc(1024 * 1024, String(i)), value, lease });
    }
    // Simulates a keepalive response that arrives after a batch has restored the lease.
    rig.writer.onLeaseLost(5n);
    await rig.write([rig.put('after', '1', 5n)]);
    const named = { keys: [], leases: [5n], users: [], roles: [] };
    expect(await rig.writer.repair(named)).toMatchObject({ right: 1 });
    // A longer TTL than the destination has. Recreating the lease would require listing its keys.
    await rig.write([grant(5n, 900)]);
    expect(await rig.writer.repair(named)).toMatchObject({ kept: 1 });
    expect(await rig.leases.revokeAbandoned(new Set([5n]))).toBe(0);
  });

  test('keepalives fail over to another endpoint while nothing else is sent', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    const target = cluster.endpoints[0] ?? '';
    const proxy = await FaultLink.start(target);
    await using rig = new Rig({ endpoints: [proxy.url, target] });
    await rig.start();
    await rig.write([grant(4n, 3), rig.put('a', '1', 4n)]);
    expect(rig.client.endpoint).toBe(proxy.url);
    await proxy[Symbol.asyncDispose]();
    await sleep(6_000);
    expect(rig.client.endpoint).toBe(target);
    expect(await cluster.etcdctl(['get', 'a', '--print-value-only'])).toBe('1\n');
    expect(rig.leases.stats.lost).toBe(0);
  });

  test('a put is written without a lease if the source no longer has that lease', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    await rig.write([rig.put('a', '1', 99n)]);
    const reader = new Etcd3({ hosts: cluster.endpoints });
    try {
      const { kvs } = await reader.get('a').exec();
      expect(kvs.map(({ value, lease }) => `${value} ${lease}`)).toEqual(['1 0']);
      expect(rig.writer.stats.retries).toBe(0);
    } finally {
      reader.close();
    }
  });

  test.each(releases.filter(({ line }) => line !== '3.4'))(
    'keepalives continue when auth is enabled on etcd $version',
    async programs => {
      await using cluster = await EtcdCluster.start({ programs });
      await cluster.etcdctl(['user', 'add', 'root:ours']);
      await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
      await using rig = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'ours' });
      await rig.start();
      await rig.write([grant(5n, 3), rig.put('a', '1', 5n)]);
      await rig.write([authChange(rig, { kind: 'enable' })]);
      await sleep(6_000);
      const reader = new Etcd3({
        hosts: cluster.endpoints,
        auth: { username: 'root', password: 'ours' },
      });
      try {
        expect(await reader.get('a').string()).toBe('1');
        expect(rig.leases.stats.lost).toBe(0);
      } finally {
        reader.close();
      }
    },
  );
});
