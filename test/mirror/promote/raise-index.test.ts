import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import type { PromotionRequest } from '../../../src/promotion/types.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import type { ReadinessFacts } from '../../../src/mirror/promote/facts.ts';
import { raiseIndex } from '../../../src/mirror/promote/raise-index.ts';
import { Folder } from '../../storage/snapshot/file.ts';

/** Fails over to a standby at index 100, whose requests fail after `capacity` entries. */
async function failOver(
  received: number,
  request: Partial<PromotionRequest>,
  { capacity = 1e9, pairs = 1 } = {},
) {
  using folder = new Folder();
  const context = {
    config: loadConfig({ dataDir: folder.dir }, {}),
    environment: {},
    logger: createLogger({ level: 'silent', format: 'json' }),
  };
  let added = 0;
  const addRaftEntry = async (): Promise<void> => {
    if (added === capacity) throw new Error('no leader');
    added += 1;
  };
  const client = {
    user: 'root',
    currentToken: async () => 'token.90',
    readKeys: async () => ({}),
    status: async () => ({ raftIndex: toLong(100 + pairs * added) }),
    bulk: { addRaftEntry },
  };
  const tokens = await raiseIndex(context, {
    client: client as unknown as EtcdClient,
    sourceId: 1n,
    isRaft: true,
    facts: { received, confirmed: 0, sourceCommitted: 0 } as ReadinessFacts,
    request: { ...failoverWith(), ...request },
    onProgress: () => undefined,
    signal: new AbortController().signal,
  });
  return { added, ...tokens };
}

test('closes a small gap with a margin, whatever the limit', async () => {
  expect(await failOver(3_100, { bumpLimit: 0 })).toMatchObject({ added: 4_000, index_gap: 0 });
});

test('gives up on a gap that is out of reach, and reports the rest', async () => {
  expect(await failOver(1e12 + 100, {})).toMatchObject({ added: 5_000, index_gap: 1e12 - 5_000 });
});

test('counts the entries that other pairs add meanwhile', async () => {
  expect(await failOver(8_100, {}, { pairs: 3 })).toMatchObject({ added: 3_000, index_gap: 0 });
});

test('adds nothing in a dry run', async () => {
  expect(await failOver(3_100, { dryRun: true })).toMatchObject({ added: 0, index_gap: 3_000 });
});

test('reports an unknown gap instead of failing the promotion', async () => {
  expect(await failOver(3_100, {}, { capacity: 10 })).toEqual({ added: 10, kind: 'simple' });
});
