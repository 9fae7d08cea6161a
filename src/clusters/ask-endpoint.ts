import { isRetried } from '../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { ANONYMOUS } from '../etcd/client/auth-token.ts';
import { clusterIdOf } from '../etcd/client/cluster-identity.ts';
import type { EndpointSearch } from '../etcd/client/endpoint-selection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import { type ClientSide, isEtcdError, sideCode } from '../etcd/client/grpc-errors.ts';
import { toId } from '../etcd/client/int64.ts';
import type { Answer } from './choose-cluster.ts';

const DEADLINE_MS = 4_000;
/** It ends before it begins, so the server creates no watcher. */
const EMPTY_RANGE = { key: Uint8Array.of(2), range_end: Uint8Array.of(1) };
const MAX_WATCH_RESPONSE_BYTES = 64 * 1024;

interface AskOptions extends EndpointSearch {
  readonly tls: TlsSource;
  readonly side: ClientSide;
}

/**
 * Asks an endpoint which cluster it belongs to. It never logs in: another cluster must not receive
 * the password, and at a replica's standby a login is a write, which needs a leader.
 */
export async function askEndpoint(
  endpoint: string,
  { tls, side, requiresLeader, signal }: AskOptions,
): Promise<Answer> {
  signal.throwIfAborted();
  const transport = { tls, sharesTls: true, usesHttp2: true, deadlineMs: DEADLINE_MS };
  using client = new EtcdClient({ endpoints: [endpoint], side, ...ANONYMOUS, ...transport });
  client.requiresLeader = requiresLeader;
  return { endpoint, ...(await orAborted(ask(client, side), signal)) };
}

async function ask(client: EtcdClient, side: ClientSide): Promise<Omit<Answer, 'endpoint'>> {
  const listed = await unlessRefused(client.memberList({ linearizable: false }));
  if (listed === undefined)
    return {
      clusterId: (await unlessRefused(clusterIdByWatch(client, side))) ?? 0n,
      clientUrls: [],
    };
  const clusterId = toId(listed.header?.cluster_id);
  const clientUrls = (listed.members ?? []).flatMap(({ clientURLs }) => clientURLs ?? []);
  if (clusterId !== 0n) return { clusterId, clientUrls };
  // `etcd grpc-proxy` lists itself, but forwards this call.
  const status = await unlessRefused(client.status());
  return { clusterId: toId(status?.header?.cluster_id), clientUrls: [] };
}

/** Every release refuses a watch with a response that has a header, also to an anonymous client. */
function clusterIdByWatch(client: EtcdClient, side: ClientSide): Promise<bigint> {
  const text = `${client.endpoint} Watch/Watch: no response`;
  const unanswered = new SyncerError(sideCode('DEST_UNREACHABLE', side), text);
  let timer: NodeJS.Timeout | undefined;
  return new Promise<bigint>((resolve, reject) => {
    timer = setTimeout(() => reject(unanswered), DEADLINE_MS);
    client
      .watchBytes(EMPTY_RANGE, MAX_WATCH_RESPONSE_BYTES, {
        onMessage: message => resolve(clusterIdOf(message)),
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
