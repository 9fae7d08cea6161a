import { EMPTY_BYTES } from '../base/model/bytes.ts';
import type { Side } from '../base/model/side.ts';
import { decidePrimary, unseen } from '../clusters/primary/decide.ts';
import { readClusterView } from '../clusters/primary/read.ts';
import type { Config } from '../config/options.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError, unlessDenied } from '../etcd/client/grpc-errors.ts';
import { type ClusterFacts, factsOf, type PairAnswers } from '../modes/live-cluster.ts';
import { readEndReason } from './records/end-markers.ts';
import {
  type PromotionKey,
  promotionKeyOf,
  tryDecodePromotionKey,
} from './records/promotion-key.ts';

/* Tells a command the state of a pair from its clusters, without a service. */

export async function findPrimary(
  config: Config,
  { sourceId, source, destination }: PairAnswers,
): Promise<Side | undefined> {
  const facts = factsOf(destination);
  // This data directory may have missed a promotion, or its undo.
  const atSource = factsOf(source)?.view ?? unseen(sourceId);
  const decision = facts?.view && decidePrimary({ source: atSource, destination: facts.view });
  if (decision?.primary === 'destination') return 'destination';
  if (facts?.view?.follows.some(({ state }) => state !== 'promoting') && decision?.record)
    return 'source';
  // Only a failback deletes the key. After a switchover, both clusters may have it.
  if (facts?.hasPromotionKey) return 'destination';
  const endReason = await readEndReason(config.dataDir);
  if (endReason !== undefined) return endReason.kind === 'promotion' ? 'destination' : 'source';
  // A standby has no leader while etcd-syncer is down.
  return destination instanceof Error && !isEtcdError(destination, 'no leader')
    ? undefined
    : 'source';
}

export async function readRoleRecords(
  client: EtcdClient,
  config: Config,
  clusterId: bigint,
): Promise<Pick<ClusterFacts, 'view' | 'hasPromotionKey'>> {
  const promotion = await readPromotionKey(client, config);
  return {
    view: await readClusterView(client, config.checkpointPrefix),
    hasPromotionKey: promotion?.kind === 'promotion' && promotion.standby === clusterId,
  };
}

export async function isStandbyRehearsing(config: Config, standby: EtcdClient): Promise<boolean> {
  return (await unlessDenied(readPromotionKey(standby, config)))?.kind === 'rehearsal';
}

async function readPromotionKey(
  client: EtcdClient,
  config: Config,
): Promise<PromotionKey | undefined> {
  const { kvs } = await client.range({ key: promotionKeyOf(config) });
  return tryDecodePromotionKey(kvs[0]?.value ?? EMPTY_BYTES);
}
