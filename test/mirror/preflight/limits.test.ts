import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import type { DestinationConfig } from '../../../src/config/options/destination.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { maxRequestBytes } from '../../../src/etcd/client/request-limits.ts';
import { checkRequestLimits } from '../../../src/mirror/preflight/destination.ts';

const MIB = 1024 * 1024;

/** A member behind a slow link: it rejects an oversized request at once, and a large one times out. */
function slowMember(limit: number): EtcdClient {
  const receiveLimit = limit + MIB / 2;
  const paddedRange = async (length: number): Promise<never> => {
    const etcd = `grpc: received message larger than max (${length} vs. ${receiveLimit})`;
    if (length > receiveLimit) throw new SyncerError('DEST_LIMITS', etcd, { etcd });
    throw new SyncerError('SOURCE_UNREACHABLE', 'timeout', { status: status.DEADLINE_EXCEEDED });
  };
  return { paddedRange, txnOf: async () => ({}) } as unknown as EtcdClient;
}

test.each([1.5 * MIB, 10 * MIB])('finds a limit of %d without uploading that much', async value => {
  expect(await maxRequestBytes(slowMember(value))).toEqual({ value, isExact: true });
});

test('reports a limit that a slow link cannot measure as unknown', async () => {
  const [usual, large] = [slowMember(1.5 * MIB), slowMember(32 * MIB)];
  const check = async (source: EtcdClient, destination: EtcdClient, maxRequestBytes = MIB) => {
    const config = { maxRequestBytes, maxTxnOps: 128 } as DestinationConfig;
    return (await checkRequestLimits(config, source, destination))[1];
  };
  const unknown = (text: string) => ({ state: 'unknown', text: expect.stringContaining(text) });
  expect(await check(large, usual)).toMatchObject(unknown("the primary's limit"));
  expect(await check(usual, large)).toMatchObject(unknown("the standby's limit"));
  expect(await check(large, usual, 2 * MIB)).toMatchObject({ code: 'DEST_LIMITS' });
});
