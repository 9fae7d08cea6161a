// @module-tag ci
// @module-tag weed
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { openStore } from '../../../src/history/archive/stores/open-store.ts';
import { probeStore } from '../../../src/history/archive/stores/probe.ts';
import { READER, Seaweed } from '../../kit/seaweed.ts';
import { contents, names, signal, testStore } from './store-contract.ts';

let server: Seaweed;
beforeAll(async () => {
  server = await Seaweed.start();
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await server?.[Symbol.asyncDispose]();
});

function open(bucket: string, env = server.env()) {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  return openStore({ url: `s3://${bucket}/prod/etcd`, endpoint: server.endpoint });
}

describe.each(['plain', 'locked'] as const)('a %s bucket', kind =>
  testStore(async () => await open(await server.createBucket(kind))),
);

test('a locked bucket shows the original objects behind overwrites and delete markers', async () => {
  const Bucket = await server.createBucket('locked');
  using store = await open(Bucket);
  const all = ['x/deleted', 'x/overwritten', 'x/replaced', 'x/untouched'];
  for (const name of all) await store.create(name, Buffer.from(name), signal);
  for (const name of ['deleted', 'replaced'])
    await server.client.deleteObject({ Bucket, Key: `prod/etcd/x/${name}` });
  for (const name of ['overwritten', 'overwritten', 'replaced'])
    await server.client.putObject({ Bucket, Key: `prod/etcd/x/${name}`, Body: 'forged' });

  for (const name of all) expect(String(await contents(store, name))).toBe(name);
  const listed = await Array.fromAsync(store.list('x/', signal));
  expect(listed.map(({ name, bytes }) => [name, bytes])).toEqual(
    all.map(name => [name, name.length]),
  );
  expect(listed.map(({ isDeleted }) => isDeleted)).toEqual([true, false, false, false]);
  expect(listed.map(({ isHidden }) => isHidden)).toEqual([true, true, true, false]);
  expect(await names(store, 'x/', { after: 'x/deleted', limit: 1 })).toEqual(['x/overwritten']);
});

test.each([
  ['a wrong bucket', 'absent', {}, 'the bucket does not exist'],
  ['a wrong access key', '', { AWS_ACCESS_KEY_ID: 'other' }, 'does not know the access key'],
  ['a wrong secret', '', { AWS_SECRET_ACCESS_KEY: 'other' }, 'the secret access key is wrong'],
  ['no credentials', '', { AWS_ACCESS_KEY_ID: '' }, 'no credentials were found'],
])('%s is named', async (_, bucket, env, cause) => {
  using store = await open(bucket || (await server.createBucket()), { ...server.env(), ...env });
  const failure = { code: 'ARCHIVE_STORE', message: expect.stringContaining(cause) };
  await expect(names(store, 'bases/')).rejects.toMatchObject(failure);
  await expect(contents(store, 'x/y')).rejects.toMatchObject(failure);
});

test('a credential that may only read fails the probe, and is refused deletes', async () => {
  using store = await open(await server.createBucket(), server.env(READER));
  await expect(probeStore(store, signal)).rejects.toThrow('lack the permission');
  expect(await store.delete('x/y', signal)).toBe('refused');
});
