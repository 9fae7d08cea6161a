import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { compareVersions } from '../../base/model/versions.ts';
import type { EtcdClient, RangeRequest } from '../../etcd/client/etcd-client.ts';
import { isGrpcProxy, PROXY_PAGE_BYTES } from '../../etcd/client/grpc-proxy.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { keyPages } from '../writer/key-pages.ts';
import type { KeyPage } from '../writer/planner/page-cursor.ts';
import type { Pace } from './pace.ts';
import type { Patience } from './retry-budget.ts';

/** From this version on, a member answers a keys-only read from its index, which has no leases. */
const KEYS_WITHOUT_LEASES = '3.7.0';

export interface PagesOptions {
  readonly client: Pick<EtcdClient, 'range' | 'status' | 'memberList'>;
  /** Ascending, none within another; [''] = all keys. */
  readonly prefixes: readonly ByteString[];
  /** The pages begin after this key, named as on this side; '' = at the first key. */
  readonly after: ByteString;
  readonly revision: number;
  /** Values are not wanted: they may be empty. Leases are always there. */
  readonly keysOnly: boolean;
  /** The destination's key for one of this side; undefined = it is left out. */
  readonly map: (key: ByteString) => ByteString | undefined;
  readonly pace: Pace;
  readonly patience: Patience;
}

/**
 * One side's keys at a revision, under their names at the destination, ascending, in pages of bounded size, no faster
 * than the pace allows.
 *
 * Errors: those of the client; etcd's "has been compacted" and "is a future revision" among them.
 */
export async function* pagesAt(options: PagesOptions): AsyncGenerator<KeyPage> {
  const { client, prefixes, after, revision, keysOnly, map, pace, patience } = options;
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
      const answer = await patience.with('read keys', attempt);
      await pace.take(answer.kvs?.length ?? 0, performance.now() - startedMs);
      return answer;
    },
  });
}

/**
 * Returns a range function whose answers always include leases. It reads keys without values while the answering member
 * is known to include leases then, and with values from the first doubt on. Members may run different versions, and a
 * balancer may send each request to another one, so the member IDs of the range and status answers have to match.
 */
function rangesWithLeases(
  client: PagesOptions['client'],
): (request: RangeRequest) => Promise<pb.RangeResponse> {
  let namesLeases = true;
  return async request => {
    if (request.keys_only === true && namesLeases) {
      const [answer, older] = await Promise.all([client.range(request), olderMember(client)]);
      if (older !== undefined && toId(answer.header?.member_id) === older) return answer;
      namesLeases = false;
    }
    return await client.range({ ...request, keys_only: false });
  };
}

/** The ID of the member in use when its answers without values name leases; undefined = they don't, or it does not tell. */
async function olderMember(client: PagesOptions['client']): Promise<bigint | undefined> {
  try {
    const { header, version } = await client.status();
    return version && compareVersions(version, KEYS_WITHOUT_LEASES) < 0
      ? toId(header?.member_id)
      : undefined;
  } catch (error) {
    // Some releases tell their version to the role root alone.
    if (error instanceof SyncerError) return undefined;
    throw error;
  }
}
