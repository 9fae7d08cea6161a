import { isRetried } from '../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Side } from '../base/model/side.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { ANONYMOUS } from '../etcd/client/auth-token.ts';
import { clusterMismatch } from '../etcd/client/cluster-identity.ts';
import type { EndpointSearch } from '../etcd/client/endpoint-selection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError, sideCode } from '../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';
import type { Answer } from './choose-cluster.ts';

const DEADLINE_MS = 4_000;
/** It ends before it begins, so the server creates no watcher. */
const EMPTY_RANGE = { key: Uint8Array.of(2), range_end: Uint8Array.of(1) };
const MAX_WATCH_RESPONSE_BYTES = 64 * 1024;

interface AskOptions extends EndpointSearch {
  readonly tls: TlsSource;
  readonly side: Side;
  /** One of the addresses of the endpoint's host. */
  readonly address?: string;
}

interface Reply {
  readonly header: pb.IResponseHeader | null | undefined;
  readonly clientUrls?: readonly string[];
}

/**
 * Asks an endpoint which cluster it belongs to. It never logs in: another cluster must not receive
 * the password, and at a replica's standby a login is a write, which needs a leader.
 */
export async function askEndpoint(
  endpoint: string,
  options: AskOptions,
): Promise<Answer & { readonly memberId: bigint }> {
  using client = anonymousClient(endpoint, options);
  const { header, clientUrls = [] } = await orAborted(
    identify(client, options.side),
    options.signal,
  );
  const memberId = toId(header?.member_id);
  return { endpoint, clusterId: toId(header?.cluster_id), clientUrls, memberId };
}

export interface MemberRevision {
  readonly memberId: bigint;
  readonly revision: number;
}

/** Reads one member's revision, also without a login. Throws unless it belongs to this cluster. */
export async function askRevision(
  endpoint: string,
  clusterId: bigint,
  options: AskOptions,
): Promise<MemberRevision> {
  const { side, signal } = options;
  using client = anonymousClient(endpoint, options);
  const header = await orAborted(readHeaderAnonymously(client, side), signal);
  const [answeredBy, revision] = [toId(header?.cluster_id), toNumber(header?.revision)];
  if (answeredBy !== clusterId) throw clusterMismatch(endpoint, answeredBy, clusterId, side);
  if (!Number.isSafeInteger(revision) || revision < 1)
    throw new Error(`${endpoint} reports the invalid revision ${revision}`);
  return { memberId: toId(header?.member_id), revision };
}

/** Needs no login, even with auth. */
export async function readHeaderAnonymously(
  client: EtcdClient,
  side: Side,
): Promise<Reply['header']> {
  return pb.WatchResponse.decode(await refusedWatch(client, side)).header;
}

function anonymousClient(
  endpoint: string,
  { tls, side, address, requiresLeader, signal }: AskOptions,
): EtcdClient {
  signal.throwIfAborted();
  const transport = { tls, address, sharesTls: true, usesHttp2: true, deadlineMs: DEADLINE_MS };
  const client = new EtcdClient({ endpoints: [endpoint], side, ...ANONYMOUS, ...transport });
  client.requiresLeader = requiresLeader;
  return client;
}

/** Like `askEndpoint`, with a client that has no login. */
export async function identify(client: EtcdClient, side: Side): Promise<Reply> {
  const listed = await unlessRefused(client.memberList({ linearizable: false }));
  if (listed === undefined) {
    const refusal = await unlessRefused(refusedWatch(client, side));
    return { header: refusal && pb.WatchResponse.decode(refusal).header };
  }
  const clientUrls = (listed.members ?? []).flatMap(({ clientURLs }) => clientURLs ?? []);
  if (toId(listed.header?.cluster_id) !== 0n) return { header: listed.header, clientUrls };
  // `etcd grpc-proxy` lists itself, but forwards this call.
  const status = await unlessRefused(client.status());
  return { header: status?.header };
}

/** Every release refuses a watch with a response that has a header, also to an anonymous client. */
function refusedWatch(client: EtcdClient, side: Side): Promise<Uint8Array> {
  const text = `${client.endpoint} Watch/Watch: no response`;
  const unanswered = new SyncerError(sideCode('DEST_UNREACHABLE', side), text);
  let timer: NodeJS.Timeout | undefined;
  return new Promise<Uint8Array>((resolve, reject) => {
    timer = setTimeout(() => reject(unanswered), DEADLINE_MS).unref();
    client
      .watchBytes(EMPTY_RANGE, MAX_WATCH_RESPONSE_BYTES, {
        onMessage: resolve,
        onEnd: error => reject(error ?? unanswered),
      })
      .catch(reject);
  }).finally(() => clearTimeout(timer));
}

/** Returns undefined if the server is up, but does not grant this call to an anonymous client. */
async function unlessRefused<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    const { code, details } = toSyncerError(error);
    const isDenied = ['user name', 'permission denied'].some(text => isEtcdError(error, text));
    if (isDenied || (details.etcd !== undefined && !isRetried(code))) return undefined;
    throw error;
  }
}
