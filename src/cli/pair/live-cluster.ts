import { isUnreachable } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { clientFilesOf } from '../../clusters/client-files.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import { reverseConfig } from '../../config/reverse.ts';
import { findListed, impliesTls, maySendSourceLogin, withScheme } from '../../config/schemes.ts';
import { readWhenCaughtUp } from '../../etcd/client/catch-up.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError, unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { type Answer, type ClusterFacts, factsOf } from '../../modes/live-cluster.ts';
import { modeOf } from '../modes.ts';

/* Finds the live cluster that `history`, `undo` and `restore` read or write. */

/** After a disaster, one of the two clusters does not answer. */
const DEADLINE_MS = 3_000;

export interface LiveCluster extends ClusterFacts {
  /** Its source options are this cluster's endpoints, certificates and login. */
  readonly context: Context;
  /** The IDs of the configured pair, in the current direction, as far as they are known. */
  readonly pair: Readonly<Record<Side, bigint | undefined>>;
  /** undefined if no pair is configured, or its destination does not answer. */
  readonly primary: Side | undefined;
  /** True if the pair's standby says that it is in a rehearsal. */
  readonly hasRehearsal: boolean;
  /** The cluster that the pair had at these endpoints, unless the operator has named them. */
  readonly expectedId?: bigint | undefined;
}

/** True if `findCluster` needs no endpoints. */
export function namesCluster({ sourceEndpoints, destEndpoints }: Config): boolean {
  return sourceEndpoints.length + destEndpoints.length > 0;
}

/**
 * Returns the cluster at `endpoints`, or else the one of the configured pair that clients use now.
 *
 * @param context in the current direction of replication
 * @param acceptsMinority true for a caller that can do with the data of members that have no quorum
 */
export async function findCluster(
  context: Context,
  endpoints: readonly string[] | undefined,
  acceptsMinority = false,
): Promise<LiveCluster> {
  const recover: Recovery = acceptsMinority ? inspectMinority : (_, error) => Promise.reject(error);
  const { config } = context;
  const sides = { source: context, destination: { ...context, config: swapSides(config) } };
  const [given, source, destination] = await Promise.all([
    endpoints && inspectAt(endpoints, sides, recover),
    config.source === 'zookeeper' ? undefined : tryInspect(sides.source),
    tryInspect(sides.destination),
  ]);
  const pair = {
    source: (await storedSourceId(config)) ?? factsOf(source)?.clusterId,
    destination: factsOf(destination)?.clusterId,
  };
  const primary = await modeOf(config).findPrimary(config, {
    sourceId: pair.source,
    source,
    destination,
  });
  const hasRehearsal = [given, factsOf(source), factsOf(destination)].some(
    facts =>
      facts?.checkpoints.some(isRehearsing) ||
      facts?.view?.follows.some(({ state }) => state === 'rehearsing'),
  );
  if (given !== undefined) return { ...given, pair, primary, hasRehearsal };
  if (primary === undefined && destination instanceof Error) {
    const text = `could not ask the standby whether it has been promoted (${errorText(destination)}): name the cluster that clients use now with --endpoints`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (config.source === 'zookeeper' && primary === 'source') {
    const text =
      'the primary is ZooKeeper, which this command cannot use: promote the etcd cluster first';
    throw new SyncerError('HISTORY_OTHER_CLUSTER', text);
  }
  const side = sides[primary ?? 'source'];
  const answer = primary === 'destination' ? destination : source;
  const found = answer instanceof Error ? await recover(side, answer) : answer;
  if (found !== undefined) {
    const expectedId = await sourceCluster(side).storedId();
    return { ...found, context: side, pair, primary, hasRehearsal, expectedId };
  }
  const text =
    'name the cluster that clients use now with --endpoints, or pass the --config of `run`';
  throw new SyncerError('CONFIG_INVALID', text);
}

/** True if the cluster has made the timeline's writes itself. */
export function isOriginOf(
  cluster: LiveCluster,
  { clusterId, memberIds = [] }: Pick<Timeline, 'clusterId' | 'memberIds'>,
): boolean {
  // `etcd grpc-proxy` reports 0.
  if (clusterId !== 0n) return [clusterId, 0n].includes(cluster.clusterId);
  return memberIds.some(id => cluster.memberIds.includes(id));
}

export function sideOf({ pair }: LiveCluster, clusterId: bigint): Side | undefined {
  return (['source', 'destination'] as const).find(side => pair[side] === clusterId);
}

/** As in "cluster 1c9a, the new primary, at 10.1.0.1:2379". */
export function describeCluster(cluster: LiveCluster): string {
  const { clusterId, primary, context } = cluster;
  const isPromoted = primary === 'destination';
  const roles = isPromoted
    ? { source: 'the OLD primary', destination: 'the new primary' }
    : { source: 'the primary', destination: 'the STANDBY' };
  const side = primary && sideOf(cluster, clusterId);
  const role = side === undefined ? '' : `, ${roles[side]},`;
  return `cluster ${clusterId.toString(16)}${role} at ${context.config.sourceEndpoints.join(',')}`;
}

/** Handles the failure of `inspect` at the cluster that the command will use. */
type Recovery = (context: Context, failure: unknown) => Promise<ClusterFacts>;

/** A user who may not read the data directory can still name both clusters. */
function storedSourceId({ dataDir }: Config): Promise<bigint | undefined> {
  return dataDir.clusterId().catch(() => undefined);
}

/** Returns options whose source is the destination. */
export function swapSides(config: Config): Config {
  if (!modeFacts(config).sharesCredentials) return reverseConfig(config);
  const { ca, cert, key } = clientFilesOf('dest', config);
  const { reversedEndpoints, ...login } = maySendSourceLogin(config)
    ? config
    : reverseConfig(config);
  return {
    ...login,
    sourceEndpoints: [...(reversedEndpoints ?? config.destEndpoints)],
    sourceCacert: ca,
    sourceCert: cert,
    sourceKey: key,
  };
}

/** An address that the options do not list may belong to either cluster. */
async function inspectAt(
  endpoints: readonly string[],
  { source, destination }: Readonly<Record<Side, Context>>,
  recover: Recovery,
): Promise<ClusterFacts & Pick<LiveCluster, 'context'>> {
  const lists = ({ config }: Context): boolean =>
    endpoints.some(each => findListed(each, config.sourceEndpoints));
  const tryAs = async (side: Context): ReturnType<typeof inspectAt> => {
    const sourceEndpoints = endpoints.map(each => inferScheme(each, side.config));
    const context = { ...side, config: { ...side.config, sourceEndpoints } };
    return { ...(await inspect(context).catch(error => recover(context, error))), context };
  };
  if (lists(destination)) return await tryAs(destination);
  try {
    return await tryAs(source);
  } catch (error) {
    if (lists(source) || destination.config.sourceEndpoints.length === 0) throw error;
    return await tryAs(destination).catch(() => Promise.reject(error));
  }
}

/** An endpoint without a scheme gets the configured one, or else the one that etcdctl would use. */
function inferScheme(endpoint: string, config: Config): string {
  const listed = findListed(endpoint, config.sourceEndpoints);
  const usesTls = listed?.startsWith('https:') ?? impliesTls(config);
  return usesTls ? withScheme(endpoint, true) : endpoint;
}

async function tryInspect(context: Context): Promise<Answer> {
  if (context.config.sourceEndpoints.length === 0) return undefined;
  return await inspect(context, DEADLINE_MS).catch((error: Error) => error);
}

async function inspect(context: Context, deadlineMs?: number): Promise<ClusterFacts> {
  using client = await sourceCluster(context).connect(
    deadlineMs === undefined ? {} : { deadlineMs },
  );
  return await readWhenCaughtUp(client, () => readFacts(client, context.config));
}

/** A member that has only just lost its leader times out instead of saying so. */
async function inspectMinority(context: Context, failure: unknown): Promise<ClusterFacts> {
  const { code, message } = toSyncerError(failure);
  if (!isUnreachable(code)) throw failure;
  using client = await sourceCluster(context).connect({ deadlineMs: DEADLINE_MS });
  client.requiresLeader = false;
  try {
    const { header, members } = await client.memberList({ linearizable: false });
    return {
      clusterId: toId(header?.cluster_id),
      memberIds: members.map(({ ID }) => toId(ID)),
      revision: undefined,
      checkpoints: [],
      lacksQuorum: true,
    };
  } catch (cause) {
    if (!isEtcdError(failure, 'no leader')) throw failure;
    const text = `${message}\nThe members cannot be read without a quorum either (${errorText(cause)}). A login with a password needs one, so use root's client certificate, or pass a member's data directory as --from-wal instead.`;
    throw new SyncerError(code, text, {}, { cause });
  }
}

async function readFacts(client: EtcdClient, config: Config): Promise<ClusterFacts> {
  const { header, members } = await client.memberList();
  const clusterId = toId(header?.cluster_id);
  const own = await unlessDenied(readClusterCheckpoints(client, config.checkpointPrefix));
  return {
    clusterId,
    memberIds: members.map(({ ID }) => toId(ID)),
    revision: own?.revision,
    checkpoints: own?.checkpoints ?? [],
    ...(own && (await modeOf(config).readRoleRecords?.(client, config, clusterId))),
  };
}
