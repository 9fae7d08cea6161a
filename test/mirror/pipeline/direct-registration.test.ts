import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { StateReader } from '../../../src/base/model/changes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { findDirectRegistration } from '../../../src/mirror/pipeline/standby-compactor.ts';

const SESSION = 7n;
const CHECKPOINT_REVISION = 5;
const checkpointKey = 'checkpoint' as ByteString;
const filter = new KeyFilter({
  prefixes: [],
  excludePrefixes: [],
  destPrefix: undefined,
  checkpointPrefix: checkpointKey,
  isRegistry: true,
});
const state = {
  getKeyHead: (key: string) => (key === '/known' ? {} : undefined),
  getLease: (id: bigint) => (id === SESSION ? {} : undefined),
} as unknown as StateReader;

test.each([
  ['a persistent node', '/known', 0n, 9, undefined],
  ['an ephemeral node', '/known', SESSION, 9, undefined],
  ['a node that the state lacks so far', '/new', 8n, CHECKPOINT_REVISION, undefined],
  ['a service that took over its key', '/known', 8n, 9, '/known'],
  ['a new service', '/new', 8n, 9, '/new'],
  ["another client's key without a lease", '/new', 0n, 9, '/new'],
])('%s', async (_, key, lease, mod_revision, expected) => {
  const found = { key: Buffer.from(key), lease: Number(lease), mod_revision };
  const client = {
    range: async ({ revision }: { revision?: number }) => ({
      kvs: [revision ? { mod_revision: CHECKPOINT_REVISION } : found],
      count: 1,
    }),
  } as unknown as EtcdClient;
  const { signal } = new AbortController();
  expect(await findDirectRegistration({ client, checkpointKey }, filter, state, signal)).toBe(
    expected,
  );
});
