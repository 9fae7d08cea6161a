// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { RepairRequest } from '../../../src/mirror/writer/repair.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { until } from '../../kit/until.ts';
import { CHECKPOINT_KEY, grant, Rig, type RigOptions } from './rig.ts';

const all = await availableReleases();
const release = all.find(({ version }) => version === '3.5.30') ?? all.at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

let cluster: EtcdCluster;
let client: Etcd3;
beforeAll(async () => {
  cluster = await EtcdCluster.start({ programs });
  client = new Etcd3({ hosts: cluster.endpoints });
});
beforeEach(async () => {
  await client.delete().all();
});
afterAll(async () => {
  client?.close();
  await cluster?.[Symbol.asyncDispose]();
});

const rig = (options: Partial<RigOptions> = {}): Rig =>
  new Rig({ endpoints: cluster.endpoints, ...options });

function named(request: { keys?: string[]; leases?: bigint[] }): RepairRequest {
  const keys = (request.keys ?? []).map(utf8ToByteString);
  return { leases: [], users: [], roles: [], ...request, keys };
}

async function values(): Promise<Record<string, string>> {
  const all = await client.getAll().strings();
  return Object.fromEntries(Object.entries(all).filter(([key]) => !key.startsWith('__')));
}

test('writes only the keys that differ', async () => {
  await using writer = rig();
  await writer.start();
  await writer.write([writer.put('a', '1'), writer.put('b', '2'), writer.put('c', '3')]);
  await client.delete().key('a');
  await client.put('b').value('wrong');
  await client.put('extra').value('x');
  const request = named({ keys: ['a', 'b', 'c', 'extra', 'never there'] });
  expect(await writer.writer.repair(request)).toMatchObject({ puts: 2, deletes: 1, right: 2 });
  expect(await values()).toEqual({ a: '1', b: '2', c: '3' });
  const { header } = await client.get('a').exec();
  // The second repair only reads, and writes the checkpoint to confirm that it is still the writer.
  expect(await writer.writer.repair(request)).toMatchObject({ puts: 0, deletes: 0, right: 5 });
  expect(Number((await client.get('a').exec()).header.revision)).toBe(Number(header.revision) + 1);
  await writer.write([writer.put('a', 'newer')]);
  expect((await values()).a).toBe('newer');
});

test('is serialized with replication, so a stale finding undoes nothing', async () => {
  await using writer = rig();
  await writer.start();
  await writer.write([writer.put('k', '0')]);
  for (let i = 1; i <= 300; i += 1) {
    writer.submit([writer.put('k', String(i))]);
    if (i % 30 !== 0) continue;
    await client.put('k').value('wrong');
    await writer.writer.repair(named({ keys: ['k'] }));
    // More batches may have been written since. The value must be one that the source had at some
    // point.
    const seen = Number((await values()).k);
    expect(seen).toBeGreaterThanOrEqual(0);
    expect(seen).toBeLessThanOrEqual(i);
  }
  await writer.confirmAll();
  expect(await values()).toEqual({ k: '300' });
});

test('is not starved by continuous replication', async () => {
  await using writer = rig();
  await writer.start();
  let isRepaired = false;
  const repair = writer.writer.repair(named({ keys: ['k0'] })).finally(() => {
    isRepaired = true;
  });
  let sent = 0;
  for (; !isRepaired && sent < 60_000; sent += 1) {
    writer.submit([writer.put(`k${sent % 100}`, 'v')]);
    await writer.writer.waitForRoom();
  }
  expect(isRepaired).toBe(true);
  await repair;
});

describe('leases', () => {
  test('revoking an extra lease keeps the replicated keys attached to it', async () => {
    await using writer = rig();
    await writer.start();
    await writer.write([grant(7n), writer.put('bound', 'b', 7n), writer.put('free', 'f')]);
    const { ID } = await client.leaseClient.leaseGrant({ ID: '99', TTL: 600 });
    for (const key of ['bound', 'free']) await client.put(key).lease(ID).value('wrong');
    expect(await writer.writer.repair(named({ leases: [99n] }))).toMatchObject({ kept: 1 });
    await client.put('bound').lease(ID).value('b');
    expect(await writer.writer.repair(named({ keys: ['free'], leases: [99n] }))).toMatchObject({
      leasesRevoked: 1,
    });
    expect(await values()).toEqual({ bound: 'b', free: 'f' });
    expect((await client.get('bound').exec()).kvs[0]?.lease).toBe('7');
    // A lease with a checkpoint key attached is foreign and is kept.
    await client.leaseClient.leaseGrant({ ID: '98', TTL: 600 });
    await client.put('__etcd_syncer__/other').lease('98').value('x');
    expect(await writer.writer.repair(named({ leases: [98n] }))).toMatchObject({ kept: 1 });
    await client.leaseClient.leaseRevoke({ ID: '98' });
  });

  test('a key that was written after its lease was lost is saved before the lease returns', async () => {
    await using writer = rig();
    await writer.start();
    await writer.write([grant(9n), writer.put('bound', 'b', 9n)]);
    await client.leaseClient.leaseRevoke({ ID: '9' });
    await client.put('bound').value('theirs');
    const { saved = '' } = await writer.writer.repair(named({ leases: [9n] }));
    expect(await values()).toEqual({ bound: 'b' });
    expect(readFileSync(join(saved, 'changes.jsonl'), 'utf8')).toContain(btoa('theirs'));
  });

  test('a lease whose TTL is too short is recreated with its keys', async () => {
    await using writer = rig({ leaseTtlFloor: 500 });
    await writer.start();
    await writer.write([grant(8n, 60), writer.put('bound', 'b', 8n)]);
    await client.leaseClient.leaseRevoke({ ID: '8' });
    await client.leaseClient.leaseGrant({ ID: '8', TTL: 400 });
    await client.put('bound').lease('8').value('b');
    expect(await writer.writer.repair(named({ leases: [8n] }))).toMatchObject({ leasesRenewed: 1 });
    const { grantedTTL, keys } = await client.leaseClient.leaseTimeToLive({ ID: '8', keys: true });
    expect([grantedTTL, keys.map(String)]).toEqual(['500', ['bound']]);
    expect(writer.writer.consistent).toBe(true);
    await writer.write([writer.put('bound', 'newer', 8n)]);
    expect((await values()).bound).toBe('newer');
  });
});

test('keeps the checkpoint, keys outside the filter and, after a merge, keys that the source lacks', async () => {
  await using writer = rig({
    onNonempty: 'merge',
    filter: { prefixes: [utf8ToByteString('/a/')] },
  });
  await writer.start();
  await writer.write([writer.put('/a/1', '1')]);
  await client.put('/a/foreign').value('x');
  await client.put('/b/1').value('x');
  const keys = ['/a/foreign', '/b/1', String(CHECKPOINT_KEY)];
  expect(await writer.writer.repair(named({ keys }))).toMatchObject({ deletes: 0, kept: 3 });
  expect(await values()).toEqual({ '/a/1': '1', '/a/foreign': 'x', '/b/1': 'x' });
});

test('repairs neither keys nor leases once another writer has fenced it', async () => {
  await using older = rig({ writerName: 'older' });
  await older.start();
  await older.write([older.put('k', 'right')]);
  await using newer = rig({ writerName: 'newer' });
  newer.preload([newer.put('k', 'right')]);
  await newer.writer.open({
    clusterId: 0xf00dn,
    confirmed: { index: 1, term: 1 },
    checkpointIndex: 1,
  });
  await client.put('k').value('wrong');
  await client.leaseClient.leaseGrant({ ID: '55', TTL: 600 });
  // Lease requests have no guard of their own.
  for (const request of [named({ leases: [55n] }), named({ keys: ['k'], leases: [55n] })]) {
    await expect(older.writer.repair(request)).rejects.toMatchObject({ code: 'DEST_FENCED' });
  }
  expect((await values()).k).toBe('wrong');
  expect((await client.leaseClient.leaseTimeToLive({ ID: '55' })).grantedTTL).toBe('600');
  await client.leaseClient.leaseRevoke({ ID: '55' });
});

test('is refused until the destination matches the state, and while another repair runs', async () => {
  await using writer = rig();
  await writer.writer.open({
    clusterId: 0xf00dn,
    confirmed: { index: 0, term: 0 },
    checkpointIndex: 0,
  });
  writer.run();
  const early = writer.writer.repair(named({ keys: ['k'] }));
  await expect(early).rejects.toMatchObject({ code: 'REPAIR_NOT_NOW' });
  await writer.writer.reconcileLeases(writer.confirmed);
  await writer.write([writer.put('k', '1')]);
  await client.delete().key('k');
  const first = writer.writer.repair(named({ keys: ['k'] }));
  await expect(writer.writer.repair(named({ keys: ['k'] }))).rejects.toMatchObject({
    code: 'REPAIR_NOT_NOW',
  });
  expect(await first).toMatchObject({ puts: 1 });
  await until(async () => (await values()).k === '1', 'the key to be restored');
});

test('repairs only the named users and roles, and deletes none that the source lacks', async () => {
  await using writer = rig();
  await writer.start();
  const app = utf8ToByteString('app');
  const roles = new Map([[app, { name: app, permissions: [] }]]);
  const mutation = { kind: 'role-add', name: app } as const;
  await writer.write([{ kind: 'auth', auth: { ...NEW_AUTH_STATE, roles }, mutation }]);
  await cluster.etcdctl(['role', 'delete', 'app']);
  for (const name of ['theirs', 'not-named']) {
    await cluster.etcdctl(['user', 'add', `${name}:secret`]);
    await cluster.etcdctl(['role', 'add', name]);
  }
  const theirs = utf8ToByteString('theirs');
  const request = { ...named({}), users: [theirs], roles: [app, theirs] };
  expect(await writer.writer.repair(request)).toMatchObject({ auth: 1, kept: 2 });
  expect((await cluster.etcdctl(['user', 'list'])).split('\n').sort()).toEqual([
    '',
    'not-named',
    'theirs',
  ]);
  expect((await cluster.etcdctl(['role', 'list'])).split('\n').sort()).toEqual([
    '',
    'app',
    'not-named',
    'theirs',
  ]);
});
