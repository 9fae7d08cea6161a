import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { EtcdClient, RangeRequest } from '../../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { previewSeeding } from '../../../src/mirror/bootstrap/seeding-preview.ts';
import { MemoryState } from '../../apply/memory-state.ts';

test('requests smaller pages when a response is too large', async () => {
  const kvs = Array.from({ length: 8 }, (_, i) => ({ key: Buffer.from(`k${i}`) }));
  const range = async ({ limit = 0 }: RangeRequest): Promise<pb.RangeResponse> => {
    if (limit > 16) throw new SyncerError('DEST_UNREACHABLE', 'larger than max');
    return new pb.RangeResponse({ kvs });
  };
  const preview = await previewSeeding({
    client: { range, leases: async () => new pb.LeaseLeasesResponse() } as unknown as EtcdClient,
    filter: new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: '__etcd_syncer__/' as ByteString,
    }),
    ownership: { keys: true },
    withAuth: false,
    state: new MemoryState(),
    logger: createLogger({ level: 'error', format: 'json' }),
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  expect(preview).toMatchObject({ deletes: 8 });
});
