// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import type { Change } from '../../../../src/base/model/changes.ts';
import { leaseDetails, leaseTimes } from '../../../../src/etcd/client/leases.ts';
import { MemoryState } from '../../../apply/memory-state.ts';
import { binariesFor } from '../../../kit/binaries.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { until } from '../../../kit/until.ts';
import { UnguardedClient } from '../../../kit/unguarded.ts';
import { CLUSTER_ID, grant, Rig, type RigOptions, revoke } from '../rig.ts';

const programs = await binariesFor('3.6');
const NO_LOGIN = { tls: undefined, user: undefined, password: undefined };

let cluster: EtcdCluster;
/** A client of the destination, standing in for an application that has already moved there. */
let client: UnguardedClient;
beforeAll(async () => {
  cluster = await EtcdCluster.start({ programs });
  client = new UnguardedClient({ endpoints: cluster.endpoints, ...NO_LOGIN });
});
afterAll(async () => {
  client?.close();
  await cluster?.[Symbol.asyncDispose]();
});

/** The writer of the pair that replicates `name/`. */
function pairOf(name: string, options: Partial<RigOptions> = {}): Rig {
  const checkpointPrefix = bytes(`checkpoints/${name}/`);
  return new Rig({
    endpoints: cluster.endpoints,
    skipsAuth: true,
    ...options,
    filter: { prefixes: [bytes(`${name}/`)], checkpointPrefix, ...options.filter },
  });
}

async function started(name: string, options: Partial<RigOptions> = {}): Promise<Rig> {
  const rig = pairOf(name, options);
  await rig.start();
  return rig;
}

/** Restarts a writer with the state after one entry. */
async function restart(rig: Rig, changes: readonly Change[]): Promise<void> {
  rig.preload(changes);
  const confirmed = { index: 1, term: 1 };
  await rig.writer.open({ clusterId: CLUSTER_ID, confirmed, checkpointIndex: 1 });
  rig.run();
  await rig.writer.reconcileLeases(rig.confirmed);
}

async function bind(key: string, lease: bigint): Promise<void> {
  await client.put({ key: Buffer.from(key), value: Buffer.from('x'), lease });
}

/** The keys of a lease at the destination, or 'gone'. */
async function keysOf(id: bigint): Promise<readonly string[] | 'gone' | undefined> {
  const details = await leaseDetails(client, id);
  return details?.granted === 0 ? 'gone' : details?.keys.toSorted();
}

test.concurrent("a revoked lease deletes only each pair's own keys, and is revoked by the last pair", async () => {
  await using a = await started('a1');
  await using b = await started('b1');
  for (const rig of [a, b]) {
    await rig.write([grant(11n), rig.put('a1/k', 'x', 11n), rig.put('b1/k', 'x', 11n)]);
  }
  await b.write([b.delete('a1/k'), b.delete('b1/k'), revoke(11n)]);
  expect(await keysOf(11n)).toEqual(['a1/k']);
  await a.write([a.delete('a1/k'), a.delete('b1/k'), revoke(11n)]);
  expect(await keysOf(11n)).toBe('gone');
});

test.concurrent('a lease revoked in one of two cloned sources keeps the keys of the other', async () => {
  const renamed = (name: string) => ({ filter: { prefixes: [], destPrefix: bytes(`${name}/`) } });
  await using one = await started('one', renamed('one'));
  await using two = await started('two', renamed('two'));
  for (const rig of [one, two]) await rig.write([grant(21n), rig.put('k', 'x', 21n)]);
  await one.write([one.delete('k'), revoke(21n)]);
  expect(await keysOf(21n)).toEqual(['two/k']);
});

test.concurrent('a pair without a filter keeps the keys of a clone after --on-nonempty=merge', async () => {
  await using all = await started('all', { onNonempty: 'merge', filter: { prefixes: [] } });
  await all.write([grant(22n), all.put('all/k', 'x', 22n), grant(23n)]);
  await bind('clone/k', 22n);
  await all.write([all.delete('all/k'), revoke(22n), revoke(23n)]);
  expect(await Promise.all([22n, 23n].map(keysOf))).toEqual([['clone/k'], 'gone']);
});

test.concurrent('a keyless lease is revoked, unless another client has renewed it', async () => {
  await using b = await started('b3');
  await b.write([grant(31n), grant(32n)]);
  // etcd reports the remaining time in whole seconds.
  await sleep(2_100);
  await cluster.etcdctl(['lease', 'keep-alive', '--once', (32).toString(16)]);
  await b.write([revoke(31n), revoke(32n)]);
  expect(await keysOf(32n)).toEqual([]);
  expect(await keysOf(31n)).toBe('gone');
});

test.concurrent('a lease with only foreign keys expires and is not granted again, while own and keyless ones are renewed', async () => {
  const granted = [grant(41n, 4), grant(42n, 4), grant(43n, 4)];
  {
    await using b = await started('b4');
    await b.write([...granted, b.put('b4/k', 'x', 42n)]);
    await bind('a4/k', 41n);
    await until(async () => (await keysOf(41n)) === 'gone', 'the foreign lease to expire');
    await sleep(2_000);
    expect(await Promise.all([41n, 42n, 43n].map(keysOf))).toEqual(['gone', ['b4/k'], []]);
  }
  // Neither a restart, nor a snapshot, nor a repair brings it back.
  await using b = pairOf('b4');
  await restart(b, [...granted, b.put('b4/k', 'x', 42n)]);
  await b.seed();
  const request = { keys: [], leases: [41n], users: [], roles: [] };
  expect(await b.writer.repair(request)).toMatchObject({ kept: 1, leasesGranted: 0 });
  expect(await keysOf(41n)).toBe('gone');
  // A replicated key does bring it back.
  await b.write([b.put('b4/late', 'x', 41n)]);
  expect(await keysOf(41n)).toEqual(['b4/late']);
});

test.concurrent('a lease with only foreign keys is renewed again once it carries a replicated key', async () => {
  await client.leaseGrant(51n, 6);
  await bind('a5/k', 51n);
  await using b = await started('b5');
  await b.write([grant(51n, 6)]);
  await sleep(2_000);
  await b.write([b.put('b5/k', 'x', 51n)]);
  await sleep(6_000);
  expect(await keysOf(51n)).toEqual(['a5/k', 'b5/k']);
});

test.concurrent('after a restart, leases revoked during the downtime keep their foreign keys', async () => {
  const ids = [61n, 62n, 63n];
  {
    await using b = await started('b6');
    await b.write([grant(61n), b.put('b6/k', 'x', 61n), grant(62n)]);
  }
  await client.leaseGrant(63n, 600);
  for (const id of ids) await bind(`a6/${id}`, id);
  await using b = pairOf('b6');
  await restart(b, [grant(61n), b.put('b6/k', 'x', 61n), grant(62n)]);
  await b.writer.revokeOrphaned([62n]);
  // Granted and revoked within one batch.
  b.submit([grant(63n)]);
  b.submit([revoke(63n)]);
  await b.write([b.delete('b6/k'), revoke(61n)]);
  expect(await Promise.all(ids.map(keysOf))).toEqual([['a6/61'], ['a6/62'], ['a6/63']]);
});

test.concurrent('a snapshot neither revokes nor recreates a lease with foreign keys', async () => {
  await using b = await started('b7');
  const ids = [71n, 72n, 73n];
  const first = ids.flatMap(id => [grant(id), b.put(`b7/${id}`, 'x', id)]);
  await b.write(first);
  const before = new MemoryState();
  before.advance(first);
  for (const id of [71n, 72n]) await bind(`a7/${id}`, id);
  b.preload([b.delete('b7/71'), revoke(71n), grant(72n, 900), b.delete('b7/73'), revoke(73n)]);
  await b.seed(before);
  expect(await Promise.all(ids.map(keysOf))).toEqual([['a7/71'], ['a7/72', 'b7/72'], 'gone']);
});

test.concurrent('a longer TTL at the source recreates only leases whose keys are all replicated', async () => {
  await using b = await started('b8');
  const ids = [81n, 82n, 83n];
  await b.write([...ids.map(id => grant(id)), b.put('b8/1', 'x', 81n), b.put('b8/2', 'x', 82n)]);
  await bind('a8/k', 82n);
  b.preload(ids.map(id => grant(id, 900)));
  await b.writer.lengthenLeases(ids.map(id => ({ id, ttl: 900 })));
  const ttls = await Promise.all(ids.map(async id => (await leaseTimes(client, id)).granted));
  expect(ttls).toEqual([900, 600, 600]);
  expect(await Promise.all(ids.map(keysOf))).toEqual([['b8/1'], ['a8/k', 'b8/2'], []]);
});

test.concurrent('restores a key that is deleted when another pair recreates its lease', async () => {
  await using b = await started('b9');
  await b.write([grant(91n, 9), b.put('b9/k', 'x', 91n)]);
  await client.leaseRevoke(91n);
  await client.leaseGrant(91n, 8);
  await until(async () => String(await keysOf(91n)) === 'b9/k', 'the key to be restored');
});

test.concurrent('a failed lookup is retried and never counts as an empty lease', async () => {
  await using b = await started('b10');
  await b.write([grant(101n), b.put('b10/k', 'x', 101n)]);
  await bind('a10/k', 101n);
  const lookUp = b.client.leaseTimeToLive.bind(b.client);
  let lookups = 0;
  b.client.leaseTimeToLive = async (...request) => {
    lookups += 1;
    if (lookups === 1) throw new SyncerError('DEST_UNREACHABLE', 'no answer');
    return await lookUp(...request);
  };
  await b.write([b.delete('b10/k'), revoke(101n)]);
  expect(lookups).toBeGreaterThan(1);
  expect(await keysOf(101n)).toEqual(['a10/k']);
});

test.concurrent('a user who may not read the other prefix starts, renews its own leases and leaves the others', async () => {
  await using secured = await EtcdCluster.start({ programs });
  const root = new UnguardedClient({ endpoints: secured.endpoints, ...NO_LOGIN });
  await root.leaseGrant(1n, 600);
  root.close();
  for (const command of [
    'put a/k x --lease=1',
    'user add root:secret',
    'user grant-role root root',
    'user add b:secret',
    'role add b',
    'role grant-permission b readwrite b/ --prefix',
    'role grant-permission b readwrite checkpoints/b/ --prefix',
    'user grant-role b b',
    'auth enable',
  ]) {
    await secured.etcdctl(command.split(' '));
  }
  await using b = await started('b', {
    endpoints: secured.endpoints,
    user: 'b',
    password: 'secret',
  });
  await b.write([grant(1n), grant(2n, 4), b.put('b/k', 'x', 2n)]);
  await sleep(5_000);
  await b.write([revoke(1n), grant(3n), b.put('b/3', 'x', 3n)]);
  // A key of the other prefix is bound between the lookup and the revoke.
  const revokeLease = b.client.leaseRevoke.bind(b.client);
  b.client.leaseRevoke = async id => {
    await secured.etcdctl(['--user=root:secret', 'put', 'a/late', 'x', '--lease=3']);
    return await revokeLease(id);
  };
  await b.write([b.delete('b/3'), revoke(3n)]);
  const keys = await secured.etcdctl(['--user=root:secret', 'get', 'a', 'c', '--keys-only']);
  expect(keys.split('\n').filter(Boolean)).toEqual(['a/k', 'a/late', 'b/k']);
  expect(b.codes().filter(code => code !== undefined)).toEqual([]);
});

test.concurrent('a pair that has the destination to itself looks up no lease', async () => {
  await using own = await EtcdCluster.start({ programs });
  await using rig = new Rig({ endpoints: own.endpoints });
  const lookUp = vi.spyOn(rig.client, 'leaseTimeToLive');
  await rig.start();
  await rig.write([grant(1n), rig.put('k', 'x', 1n), grant(2n)]);
  await rig.leases.renew([1n, 2n], new AbortController().signal);
  await rig.write([rig.delete('k'), revoke(1n), revoke(2n)]);
  expect(rig.leases.stats.revoked).toBe(2);
  expect(lookUp).not.toHaveBeenCalled();
});
