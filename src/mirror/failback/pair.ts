import { SIDES } from '../../base/model/side.ts';
import { filterHash } from '../../checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../checkpoint/policy.ts';
import { isOpened, seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { type ClusterView, decidePrimary } from '../../clusters/primary/decide.ts';
import { readHighestEpoch } from '../../clusters/primary/highest-epoch.ts';
import { findOwnRecord } from '../../clusters/primary/promoted-data.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { PrimaryRecord } from '../../clusters/primary/record.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import { reverseConfig } from '../../config/reverse.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { findLatestFailback, timeOf } from '../guards/latest-failback.ts';
import { findFormerPromotion } from './former-source.ts';
import { checkpointBetween, findReversal, hasReplaced, isPromotedSince } from './plan.ts';

interface Cluster extends ClusterCheckpoints {
  readonly client: EtcdClient;
}

/** The two clusters of a failback, as they were when it was planned. */
export interface Pair {
  readonly old: Cluster;
  readonly promoted: Cluster;
  /** The direction that the promotion ended. */
  readonly forward: Context;
  readonly reverse: Context;
  /** True if the service has read a later primary record than either cluster has. */
  readonly hasLostRecord?: boolean;
  /**
   * Set if `promoted` lists a stand-in for the promotion's checkpoint, which is not stored yet. `former`
   * is the real one, under the old source's earlier ID; undefined if the promoted cluster has lost it.
   */
  readonly standIn?: { readonly former: Checkpoint | undefined };
}

/**
 * Connects to both clusters. Their checkpoints tell which is the old source, in either order of the options.
 *
 * @param clients gets the connections, for the caller to close
 */
export async function openPair(context: Context, clients: DisposableStack): Promise<Pair> {
  const sourceClient = clients.use(await sourceCluster(context).connect());
  const destinationClient = clients.use(await destinationCluster(context).connect());
  const source = await readCluster(sourceClient, context);
  const destination = await readCluster(destinationClient, context);
  const opposite = { ...context, config: reverseConfig(context.config) };
  const asGiven = { old: source, promoted: destination, forward: context, reverse: opposite };
  const swapped = { old: destination, promoted: source, forward: opposite, reverse: context };
  const back = { source: destination, destination: source };
  const wasPromotedLast = isOpened(
    hasReplaced(back)
      ? checkpointBetween(destination, source)
      : findLatestFailback(back, context.config.destEndpoints),
  );
  const views = {
    source: await readClusterView(sourceClient, context.config.checkpointPrefix),
    destination: await readClusterView(destinationClient, context.config.checkpointPrefix),
  };
  const { primary, record } = decidePrimary(views);
  const confirmation = record?.cause === 'confirmation' ? record : undefined;
  const hasReverseOptions = confirmation
    ? primary === 'source'
    : wasPromotedLast || seedingOf(findReversal(swapped))?.savedRevision !== undefined;
  const pair = hasReverseOptions ? swapped : asGiven;
  const view = views[hasReverseOptions ? 'source' : 'destination'];
  const epochs = SIDES.flatMap(side => views[side].records.map(({ epoch }) => epoch));
  const hasLostRecord = (await readHighestEpoch(context)) > Math.max(0, ...epochs);
  return { ...withStandIn(pair, view, confirmation), hasLostRecord };
}

/** Only the operator can vouch for a cluster with another ID, or without its checkpoint, by --confirm-primary. */
function withStandIn(pair: Pair, view: ClusterView, confirmation: PrimaryRecord | undefined): Pair {
  const { old, promoted, forward } = pair;
  const stored = checkpointBetween(old, promoted);
  const former =
    findOwnRecord(view, old.clusterId) &&
    findFormerPromotion(promoted, view, old.clusterId, forward.config);
  const known = stored ?? former;
  const isOutdated =
    known === undefined ||
    (isOpened(known) && isPromotedSince(pair, timeOf(known), forward.config));
  const model =
    confirmation && isOutdated ? promotionAt(confirmation.epoch, forward.config) : former;
  if (model === undefined) return pair;
  // The clusters have no revision in common that is known.
  const standIn = { ...model, clusterId: old.clusterId, revision: 1, learnerId: undefined };
  const others = promoted.checkpoints.filter(each => each !== stored);
  return {
    ...pair,
    standIn: { former: model === former ? former : undefined },
    promoted: { ...promoted, checkpoints: [...others, standIn] },
  };
}

/** Describes a completed promotion of a standby that had received nothing. */
function promotionAt(atMs: number, config: Config): Omit<Checkpoint, 'clusterId' | 'revision'> {
  return {
    source: config.source === 'raft' ? undefined : config.source,
    index: 0,
    term: 0,
    partsDone: 0,
    writer: 'confirmation',
    policy: { ...INITIAL_POLICY, filter: filterHash(keyFilterOf(config)) },
    stage: {
      kind: 'promoted',
      atMs,
      openMs: atMs,
      isComplete: false,
      highestRevision: 0,
      bumpTo: undefined,
      leaseGrace: 0,
      areLeasesSettled: true,
    },
  };
}

async function readCluster(client: EtcdClient, { config }: Context): Promise<Cluster> {
  return { ...(await readClusterCheckpoints(client, config.checkpointPrefix)), client };
}
