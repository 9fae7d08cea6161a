import { toSyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { isOpened } from '../../checkpoint/stage.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { join } from '../../etcd/paging/join.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { MemberClients } from '../virtual-members/member-clients.ts';
import type { Contents, Origin } from '../core/adoption-guards.ts';
import { leadershipOf } from '../core/terms.ts';
import { findV2Keys } from '../failback/v2-keys.ts';
import type { ClientPort, ClientPortsOptions } from '../peer/client-ports.ts';

/* Reads what the guards (../core/adoption-guards.ts) need to know about the destination. */

/** Tries --dest-user first. A cluster that has been a standby has the source's users instead. */
export async function logInAtDestination(
  context: Context,
  options: ClientPortsOptions,
): Promise<MemberClients> {
  const { config } = context;
  if (config.destUser === undefined) return await MemberClients.open(context, options);
  const withoutSource = { ...config, sourceUser: undefined, sourceEndpoints: config.destEndpoints };
  try {
    return await MemberClients.open({ ...context, config: withoutSource }, options);
  } catch (error) {
    const isRejected = isEtcdError(toSyncerError(error).cause, 'authentication failed');
    if (config.sourceUser === undefined || !isRejected) throw error;
    return await MemberClients.open(context, options).catch(() => Promise.reject(error));
  }
}

export async function readContents(
  client: EtcdClient,
  ports: readonly ClientPort[],
  signal: AbortSignal,
): Promise<Contents> {
  return {
    revision: (await readHeader(client, FROM_KEY)).revision,
    leases: (await leaseIds(client)).length,
    users: countOthers(await client.userNames(), client),
    hasV2Keys: (await findV2Keys(ports, signal)) !== undefined,
  };
}

/** Like `readContents`, for a fenced cluster, which cannot list its users. */
export async function contentsOf(
  snapshot: SnapshotFile,
  client: EtcdClient,
  ports: readonly ClientPort[],
  signal: AbortSignal,
): Promise<Contents> {
  let leases = 0;
  for await (const batch of snapshot.leases()) leases += batch.length;
  return {
    revision: snapshot.meta.revision,
    leases,
    users: countOthers([...snapshot.meta.auth.users.keys()], client),
    hasV2Keys: (await findV2Keys(ports, signal)) !== undefined,
  };
}

interface OriginQuery {
  readonly destination: EtcdClient;
  readonly term: number;
  readonly sourceId: bigint;
  /** Given if a mirror's keys are to be compared with the source's. */
  readonly source: EtcdClient | undefined;
}

/** For a cluster without virtual members. */
export async function findOrigin({ config }: Context, query: OriginQuery): Promise<Origin> {
  const { destination, term, sourceId, source } = query;
  const { checkpoints } = await readClusterCheckpoints(destination, config.checkpointPrefix);
  const checkpoint = checkpoints.find(({ clusterId }) => clusterId === sourceId);
  // A cluster does not reach etcd-syncer's terms by itself.
  if (checkpoint === undefined) return leadershipOf(term) > 1 ? 'promoted' : 'unknown';
  if (isOpened(checkpoint)) return 'promoted';
  if (source === undefined) return 'mirror';

  const prefix = utf8ToByteString(config.checkpointPrefix);
  const compareAt = async (revision: number): Promise<Origin> => {
    for await (const { rows } of join(
      keysOf(source, prefix, revision),
      keysOf(destination, prefix),
    ))
      if (rows.some(row => row.source === undefined)) return 'mirror-with-other-keys';
    return 'mirror';
  };
  return await compareAt(checkpoint.revision).catch((error: unknown) => {
    if (isEtcdError(error, 'has been compacted')) return compareAt(0);
    if (isEtcdError(error, 'future revision')) return 'mirror-with-other-keys';
    throw error;
  });
}

function keysOf(client: EtcdClient, except: ByteString, revision = 0): ReturnType<typeof keyPages> {
  return keyPages({
    prefixes: ['' as ByteString],
    after: '' as ByteString,
    keysOnly: true,
    range: request => client.range({ ...request, revision }),
    retry: attempt => attempt(),
    nameOf: key => (key.startsWith(except) ? undefined : key),
  });
}

function countOthers(users: readonly ByteString[], { user = 'root' }: EtcdClient): number {
  return users.filter(name => name !== 'root' && name !== utf8ToByteString(user)).length;
}
