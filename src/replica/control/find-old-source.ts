import { isVirtual } from '../../base/model/virtual-members.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { EtcdObserver } from '../../old-source/etcd-observer.ts';
import type { MemberSize } from '../../old-source/watchers/rewrite-key.ts';
import { roleOf } from '../core/role.ts';
import { endsInSkippedRevisions } from '../failback/correct-watchers.ts';
import { findStrayMembers } from '../failback/stray-members.ts';
import { openStandbyClient } from '../observe/standby-client.ts';
import { isMarkedPromoted } from '../records/end-markers.ts';
import { readRecordedClusters, readRecordSummary } from '../records/leader-record.ts';
import { readPromotionFacts } from '../records/promotion-facts.ts';
import type { SwitchoverRecord } from '../records/switchover-record.ts';
import type { Controller } from './controller.ts';

/** Allows for a client port that accepts connections, but does not respond. */
const LIST_MS = 3_000;

/** Returns undefined unless a promotion has ended the current direction. */
export async function findOldSource(controller: Controller): Promise<EtcdObserver | undefined> {
  const isIdle = (): boolean => roleOf(controller.state) === 'promoted';
  if (!isIdle()) return undefined;
  const { store } = controller;
  const { current: context, record } = store;
  const { dataDir } = context.config;
  const clusterId =
    (await readRecordedClusters(dataDir.standby))?.source ?? (await dataDir.clusterId());
  if (clusterId === undefined || !(await isMarkedPromoted(dataDir))) return undefined;
  const { commonRevision, openRevision = commonRevision } = await readPromotionFacts(dataDir);
  const learnerId =
    (await readRecordSummary(dataDir.standby))?.learner ??
    (await dataDir.identity.read())?.memberId;
  const promotionId = idOf(record);
  const isCurrent = (): boolean => idOf(store.record) === promotionId && !controller.state.undo;
  return await EtcdObserver.open(context, {
    clusterId,
    promotionId,
    commonRevision: commonRevision ?? 0,
    openRevision,
    // Polling finds this process's own promotion as soon as it is done.
    openMs: controller.state.promotion === 'done' ? Date.now() : undefined,
    isCurrent,
    isStandby: hasVirtualLeader,
    isFenced: signal => hasVirtualMajority(context, clusterId, signal),
    openPromoted: () => openStandbyClient(context),
    watches: {
      haveContinued: client => haveWatchesContinued(context, client, commonRevision, openRevision),
      readSizes: client => readSize(context, client),
    },
    // A failback, and the switchover that a failover has overtaken, plan with the member list.
    staleLearner: () =>
      isCurrent() && isIdle() && store.record.pending === undefined ? learnerId : undefined,
  });
}

/** Only a failover skips revisions. --standby-only leaves no record of its options. */
async function haveWatchesContinued(
  { config }: Context,
  client: EtcdClient,
  commonRevision = 0,
  openRevision = 0,
): Promise<boolean> {
  if (openRevision <= commonRevision) return false;
  if ((await readRecordSummary(config.dataDir.standby))?.keepsHistory) return true;
  const common = { revision: commonRevision, common_revision: commonRevision };
  return await endsInSkippedRevisions(client, config.checkpointPrefix, common);
}

/** Before etcd 3.6, only a member's /metrics has its quota. */
async function readSize(context: Context, client: EtcdClient): Promise<readonly MemberSize[]> {
  const { header, dbSize, dbSizeQuota } = await client.status();
  const sizes = await DatabaseSizes.open(context);
  const member = { id: toId(header?.member_id), clientUrls: [client.endpoint] };
  const [size] = await sizes.read([member]).finally(() => sizes.close());
  return [size ?? { bytes: toNumber(dbSize), quotaBytes: toNumber(dbSizeQuota) || undefined }];
}

/** A direction has one promotion, and one more for each that was undone. */
function idOf({ count, undo }: SwitchoverRecord): number {
  return count + (undo?.undone ?? 0) * 2 ** 32;
}

async function hasVirtualLeader(client: EtcdClient): Promise<boolean> {
  const [status, list] = await Promise.all([
    unlessDenied(client.status()),
    unlessDenied(client.memberList()),
  ]);
  const leader = list?.members.find(({ ID }) => toId(ID) === toId(status?.leader));
  return leader !== undefined && isVirtual({ name: leader.name ?? '' });
}

/** Without a leader, a member accepts no login, and after a restart it opens only its peer port. */
async function hasVirtualMajority(
  context: Context,
  clusterId: bigint,
  signal: AbortSignal,
): Promise<boolean> {
  const found = await orAborted(findStrayMembers(context), withTimeout(signal, LIST_MS)).catch(
    () => void signal.throwIfAborted(),
  );
  return found?.clusterId === clusterId && found.virtual.length > found.real.length;
}
