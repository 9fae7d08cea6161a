// @module-tag ci
// @module-tag data-safety

import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { until } from '../kit/until.ts';
import { listed, run, write } from './commands.ts';

const programs = await binariesFor('3.6');

async function start() {
  const etcd = await EtcdCluster.start({ programs });
  const dir = dirname(etcd.members[0]?.dataDir ?? '');
  const input = ['--from-cluster', `--endpoints=${etcd.endpoints}`, `--work-dir=${dir}`];
  return {
    etcd,
    input,
    /** Returns the exit code, and each key's action in the order of the writes. */
    async undo(...flags: string[]) {
      const { code, stdout, stderr } = await run('undo', ...input, '--json', ...flags);
      expect(stdout, stderr).not.toBe('');
      const { keys, warnings } = JSON.parse(stdout);
      const actions = keys.map((each: Record<string, string>) => `${each.action} ${each.key}`);
      return { code, actions, warnings };
    },
    [Symbol.asyncDispose]: () => etcd[Symbol.asyncDispose](),
  };
}

const object = (uid: string, owner?: string): string =>
  JSON.stringify({
    apiVersion: 'v1',
    metadata: {
      uid,
      ownerReferences: owner && [
        { apiVersion: 'apps/v1', kind: 'StatefulSet', name: owner, uid: owner },
      ],
    },
  });

test('locks are left out unless they are named, and keys that may be locks get a warning', async () => {
  await using site = await start();
  const { etcd, undo } = site;
  const [, lease = ''] = (await etcd.etcdctl(['lease', 'grant', '600'])).split(' ');
  const queued = `/app/job/${BigInt(`0x${lease}`).toString(16)}`;
  await write(etcd, 'put', '/app/data', 'precious');
  for (const key of [queued, '/tooz/locksvolume', '/app/session', '/app/10.0.0.1:80'])
    await write(etcd, 'put', key, 'holder', `--lease=${lease}`);
  const mistake = `--revisions=${await write(etcd, 'del', '--prefix', '/')}`;

  expect(await undo(mistake, '--apply')).toEqual({
    code: 0,
    actions: [
      'restore /app/data',
      `lock ${queued}`,
      'lock /tooz/locksvolume',
      'restore /app/session',
      'restore /app/10.0.0.1:80',
    ],
    warnings: [expect.stringMatching(/^"\/app\/session": /)],
  });
  expect((await undo(mistake, `--key=${queued}`, '--apply')).actions).toEqual([
    `restore ${queued}`,
  ]);
  // Nor is a held lock taken away.
  const taken = await write(etcd, 'put', '/app/leader', 'holder', `--lease=${lease}`);
  expect((await undo(`--revisions=${taken}`)).actions).toEqual(['lock /app/leader']);
});

test('ciphertext is skipped if no live object uses its key', async () => {
  await using site = await start();
  const { etcd, undo } = site;
  const secrets = { old: 'key1', current: 'key2', kept: 'key2' };
  for (const [name, key] of Object.entries(secrets))
    await write(etcd, 'put', `/registry/secrets/shop/${name}`, `k8s:enc:aescbc:v1:${key}:x`);
  await write(etcd, 'put', '/registry/configmaps/shop/only', 'k8s:enc:aescbc:v1:key2:x');
  for (const key of ['secrets/shop/old', 'secrets/shop/current', 'configmaps/shop/only'])
    await write(etcd, 'del', `/registry/${key}`);

  expect(await undo('--deletes', '--apply')).toMatchObject({
    code: 3,
    actions: [
      'unused-key /registry/secrets/shop/old',
      'restore /registry/secrets/shop/current',
      'restore /registry/configmaps/shop/only',
    ],
  });
  expect(await undo('--deletes', '--allow-unused-keys', '--apply')).toMatchObject({
    code: 0,
    actions: expect.arrayContaining(['restore /registry/secrets/shop/old']),
  });
});

test('under any prefix, owners come back first, and an object that does not stay is reported', async () => {
  await using site = await start();
  const { etcd, undo, input } = site;
  const root = '/tenants/a/';
  const [claim, set, pod] = ['persistentvolumeclaims', 'statefulsets', 'pods'].map(
    resource => `${root}${resource}/shop/db`,
  ) as [string, string, string];
  await write(etcd, 'put', `${root}namespaces/default`, object('default'));
  await write(etcd, 'put', claim, object('claim', 'db'));
  await write(etcd, 'put', pod, object('pod'));
  await write(etcd, 'put', set, object('db'));
  await write(etcd, 'put', '/app/carts/shop/1', 'no object');
  for (const key of [claim, pod, set, '/app/carts/shop/1']) await write(etcd, 'del', key);
  const selection = ['--namespace=shop', '--deletes'];
  expect((await listed(...input, ...selection)).at(-1)).toMatchObject({ entries: 3 });
  expect((await undo(`--key=${claim}`, '--deletes')).actions).toEqual([`terminating ${claim}`]);

  const deleteAgain = async () => (await etcd.etcdctl(['del', pod])).trim() === '1';
  const [result] = await Promise.all([
    undo(...selection, '--apply'),
    until(deleteAgain, 'the pod'),
  ]);
  expect(result).toMatchObject({
    code: 3,
    actions: [`restore ${set}`, `restore ${claim}`, `deleted-again ${pod}`],
  });

  await write(etcd, 'put', '/tenants/b/namespaces/default', object('default'));
  expect((await run('undo', ...input, ...selection)).code).toBe(2);
  expect((await undo(...selection, `--prefix=${root}`)).actions).toHaveLength(3);
});
