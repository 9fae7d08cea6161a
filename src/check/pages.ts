import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { compareVersions } from '../base/model/versions.ts';
import type { EtcdClient, RangeRequest } from '../etcd/client/etcd-client.ts';
import { isGrpcProxy, PROXY_PAGE_BYTES } from '../etcd/client/grpc-proxy.ts';
import { toId } from '../etcd/client/int64.ts';
import { keyPages } from '../etcd/paging/key-pages.ts';
import type { Pace } from '../etcd/paging/pace.ts';
import type { KeyPage } from '../etcd/paging/page-cursor.ts';
import type { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';
import type { RetryBudget } from './retry-budget.ts';

/**
 * From this version on, etcd serves keys-only reads from its index, which does not store leases.
 */
const KEYS_WITHOUT_LEASES = '3.7.0';

export interface PagesOptions {
  readonly client: Pick<EtcdClient, 'range' | 'status' | 'memberList'>;
  /** In ascending order, and not nested. [''] selects all keys. */
  readonly prefixes: readonly ByteString[];
  /**
   * Start after this key, given as this cluster names it. The empty string starts at the first key.
   */
  readonly after: ByteString;
  readonly revision: number;
  /** If true, values may be empty. Leases are always returned. */
  readonly keysOnly: boolean;
  /** Maps a key of this cluster to its destination key, or to undefined to skip it. */
  readonly map: (key: ByteString) => ByteString | undefined;
  readonly pace: Pace;
  readonly retryBudget: RetryBudget;
}

/**
 * Yields one cluster's keys at a revision, in ascending order and in their destination form. Pages
 * are bounded in size and rate-limited by `pace`. The caller must handle etcd's "has been
 * compacted" and "is a future revision" errors.
 */
export async function* pagesAt(options: PagesOptions): AsyncGenerator<KeyPage> {
  const { client, prefixes, after, revision, keysOnly, map, pace, retryBudget } = options;
  const range = rangesWithLeases(client);
  yield* keyPages({
    prefixes,
    after,
    keysOnly,
    pageBytes: (await isGrpcProxy(client)) ? PROXY_PAGE_BYTES : undefined,
    nameOf: map,
    range: request => {
      const limit = Math.min(request.limit, pace.pageKeys);
      return range({ ...request, limit, revision });
    },
    retry: async attempt => {
      const startedMs = performance.now();
      const response = await retryBudget.run('read keys', attempt);
      await pace.take(response.kvs?.length ?? 0, performance.now() - startedMs);
      return response;
    },
  });
}

/**
 * Returns a range function whose responses always include leases. It uses keys-only reads while the
 * responding member is known to include leases in them, and switches to full reads for good as soon
 * as that is in doubt. Members may run different versions, and a load balancer may route each
 * request differently, so the range and status responses must come from the same member.
 */
function rangesWithLeases(
  client: PagesOptions['client'],
): (request: RangeRequest) => Promise<pb.RangeResponse> {
  let keysOnlyHasLeases = true;
  return async request => {
    if (request.keys_only === true && keysOnlyHasLeases) {
      const [response, memberId] = await Promise.all([
        client.range(request),
        memberWithKeysOnlyLeases(client),
      ]);
      if (memberId !== undefined && toId(response.header?.member_id) === memberId) return response;
      keysOnlyHasLeases = false;
    }
    return await client.range({ ...request, keys_only: false });
  };
}

/**
 * Returns the ID of the current member if its keys-only responses include leases. Returns undefined
 * if they do not, or if its version is unknown.
 */
async function memberWithKeysOnlyLeases(
  client: PagesOptions['client'],
): Promise<bigint | undefined> {
  try {
    const { header, version } = await client.status();
    return version && compareVersions(version, KEYS_WITHOUT_LEASES) < 0
      ? toId(header?.member_id)
      : undefined;
  } catch (error) {
    // Some etcd releases report their version to the root role only.
    if (error instanceof SyncerError) return undefined;
    throw error;
  }
}
