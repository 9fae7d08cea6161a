// @module-tag ci
// @module-tag data-safety

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { readUsers } from '../../../../src/mirror/pipeline/destination.ts';
import { authLinesOf } from '../../../../src/mirror/writer/auth/replaced-auth.ts';
import { Saves } from '../../../../src/storage/saves/saves.ts';
import { availableReleases } from '../../../kit/binaries.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';

const all = await availableReleases();
const programs = all.find(({ version }) => version === '3.5.30') ?? all.at(-1);
if (programs === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

test("a saved user's hash brings its password back, as the manual describes", async () => {
  await using cluster = await EtcdCluster.start({ programs });
  using dir = mkdtempDisposableSync(join(tmpdir(), 'etcd-syncer-saves-'));
  using client = new EtcdClient({
    endpoints: cluster.endpoints,
    tls: undefined,
    user: undefined,
    password: undefined,
  });
  await cluster.etcdctl(['user', 'add', 'ann:previous']);
  const saves = new Saves({ saves: dir.path });
  const logger = createLogger({ level: 'silent', format: 'json' });
  const policy = { compression: 'off', limiter: undefined, logger } as const;
  const users = await readUsers(client, saves, policy, new AbortController().signal);
  expect(await saves.list()).toEqual([]);
  const [line = ''] = authLinesOf({ users: [...users.values()], roles: [] });
  const { user: name, password_hash_base64: hashedPassword } = JSON.parse(line);

  const post = (path: string, body: object): Promise<Response> =>
    fetch(`${cluster.endpoints[0]}/v3/auth/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    });
  await cluster.etcdctl(['user', 'delete', 'ann']);
  await cluster.etcdctl(['user', 'add', 'ann:temporary']);
  expect(await (await post('user/changepw', { name, hashedPassword })).json()).toHaveProperty(
    'header',
  );
  await cluster.etcdctl(['user', 'add', 'root:secret']);
  await cluster.etcdctl(['auth', 'enable']);
  const login = await post('authenticate', { name, password: 'previous' });
  expect(await login.json()).toHaveProperty('token');
});
