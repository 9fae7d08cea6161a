import { expect, test } from 'vitest';
import { surveyClients, surveyMirroredClients } from '../../../src/client-apps/survey/survey.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { findLockKeys, readLockKeys } from '../../../src/mirror/promote/lock-keys.ts';
import { fakeKeys } from '../../checkpoint/fake-keys.ts';

const KEYS = new Map([
  [0xabcn, ['a/lock/abc', 'a/other-lease/def', 'a/suffix/1abc']],
  [0xdefn, ['b/election/def', 'c/leader']],
]);

function search(flags: GivenFlags, keys = KEYS) {
  const state = {
    leases: () => [...keys.keys()].map(id => [id, { ttl: 10, remainingTtl: 0 }] as const),
    scanAttachments: (id: bigint) => keys.get(id) as ByteString[],
    getKey: () => undefined,
  };
  return findLockKeys(state, keyFilterOf(loadConfig(flags, {})));
}

test('finds the keys that are named after their own lease', async () => {
  expect(await search({})).toEqual({ count: 2, example: 'a/lock/abc', hasWaiters: false });
});

test('a lock with several keys has waiters', async () => {
  const queued = new Map([...KEYS, [0x123n, ['a/lock/123']]]);
  expect(await search({}, queued)).toMatchObject({ count: 3, hasWaiters: true });
  expect(await search({ prefix: ['b/'] }, queued)).toMatchObject({ hasWaiters: false });
});

test('reports only replicated keys, by their names at the destination', async () => {
  expect(await search({ prefix: ['c/'] })).toBeUndefined();
  expect(await search({ prefix: ['b/'], destPrefix: 'copy/' })).toEqual({
    count: 1,
    example: 'copy/election/def',
    hasWaiters: false,
  });
});

test.each([
  ['a lock', 'jobs/abc', '', 10, 1],
  ["a script's lock", 'jobs/0000000000000abc', '', 10, 1],
  ['a lock with a long lease', 'jobs/abc', '', 86_400, 1],
  ['a registration that is named like a lock', 'shop/abc', '{"Op":0,"Addr":"a:1"}', 10, undefined],
  ["an election with its candidate's address", 'election/abc', '{"Addr":"a:1"}', 10, 1],
])('init, status and both kinds of promotion agree about %s', async (_, key, text, ttl, count) => {
  const value = Buffer.from(text);
  const filter = keyFilterOf(loadConfig({}, {}));
  const cluster = {
    ...fakeKeys({ [key]: { value } }),
    leases: async () => ({ leases: [{ ID: toLong(0xabcn) }] }),
    leaseTimeToLive: async () => ({ grantedTTL: ttl, keys: [Buffer.from(key)] }),
  };
  const client = { ...cluster, bulk: cluster } as unknown as EtcdClient;
  const state = {
    leases: () => [[0xabcn, { ttl, remainingTtl: 0 }] as const],
    scanAttachments: () => [key as ByteString],
    getKey: () => ({ value, lease: 0xabcn, createRevision: 2, modRevision: 2, version: 1 }),
  };
  const found = [
    (await surveyClients(client, filter)).locks[0],
    (await surveyMirroredClients(client, filter, 300)).locks[0],
    await findLockKeys(state, filter),
    await readLockKeys(client, [0xabcn], filter),
  ];
  expect(found.map(locks => locks?.count)).toEqual([count, count, count, count]);
});

test.each([
  ['/k3s/namespaces/default', true, 0],
  ['/other/namespaces/default', false, 1],
])('an API server is found by its lease and %s: %s', async (key, isKubernetes, groups) => {
  const cluster = {
    ...fakeKeys({ [key]: { value: Buffer.from('k8s\0') } }),
    leases: async () => ({ leases: [{ ID: toLong(0xabcn) }] }),
    leaseTimeToLive: async () => ({ grantedTTL: 15, keys: [Buffer.from('/k3s/masterleases/a')] }),
  };
  const found = await surveyClients({ ...cluster, bulk: cluster } as unknown as EtcdClient);
  expect([found.isKubernetes, found.unknown.length]).toEqual([isKubernetes, groups]);
});
