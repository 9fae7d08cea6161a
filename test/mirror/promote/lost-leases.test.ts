import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import type { Change } from '../../../src/base/model/changes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { recreateExpiredLeases } from '../../../src/mirror/promote/promotion-leases.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { asWriter } from '../../kit/unguarded.ts';

const LEASE = 7n;

function put(key: string, lease: bigint): Change {
  const record = {
    createRevision: 2,
    modRevision: 2,
    version: 1,
    lease,
    value: Buffer.from('old'),
  };
  return { kind: 'put', key: bytes(key), previousLease: 0n, record };
}

test('restores expired leases with their keys, but keeps newer keys at the destination', async () => {
  const state = new MemoryState();
  state.advance([
    { kind: 'lease-grant', id: LEASE, ttl: 60 },
    { kind: 'lease-grant', id: 8n, ttl: 60 },
    put('gone', LEASE),
    put('newer', LEASE),
    put('of another', 8n),
  ]);
  const atDestination = new Map([['newer', 'new 0']]);
  const granted = new Map<bigint, number>();
  const logged: Record<string, unknown>[] = [];
  await recreateExpiredLeases([LEASE], {
    writer: asWriter({
      txn: async (request: Uint8Array) => {
        const { compare, success } = pb.TxnRequest.decode(Buffer.from(request));
        const [guard, written] = [compare?.[0], success?.[0]?.request_put];
        const succeeded = !atDestination.has(String(guard?.key));
        if (succeeded)
          atDestination.set(String(written?.key), `${written?.value} ${written?.lease}`);
        return new pb.TxnResponse({ succeeded });
      },
    }),
    leases: {
      grant: async grants => {
        for (const [id, ttl] of grants) granted.set(id, ttl);
      },
    },
    filter: new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: bytes('cp'),
    }),
    limits: txnLimits(128, 1_572_864),
    state,
    logger: createLogger({
      level: 'warn',
      format: 'json',
      destination: { write: line => logged.push(JSON.parse(line)) },
    }),
    retry: (_, attempt) => attempt(),
  });
  expect([...granted]).toEqual([[LEASE, 60]]);
  expect(Object.fromEntries(atDestination)).toEqual({ newer: 'new 0', gone: 'old 7' });
  expect(logged).toMatchObject([{ code: 'DEST_LEASE_LOST', leases: 1, keys: 1 }]);
});
