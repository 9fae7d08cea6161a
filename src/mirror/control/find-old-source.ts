import { EMPTY_BYTES, fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { checkpointKey, readCheckpoint, tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { ownsAllKeys } from '../../checkpoint/scope.ts';
import { FAILBACK_WRITER, isOpened } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { OldSourceStatus } from '../../status/old-source-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { EtcdObserver } from '../../old-source/etcd-observer.ts';
import type { FindOldSource, OldSourceObserver } from '../../old-source/monitor.ts';
import {
  type PromotedCluster,
  promotedWriteTimes,
  resumeWrites,
  watchPromoted,
} from '../../old-source/promoted-writes.ts';
import type { ModeContext } from '../../server/mode.ts';
import { timeOf } from '../guards/latest-failback.ts';
import { readQuota } from '../pipeline/read-quota.ts';
import type { IsAnswering } from '../source-api/source.ts';

/** Each probe leaves a line in the server's log. */
const ENSEMBLE_POLL_MS = 15_000;
const WRITES_POLL_MS = 1_000;
const ENSEMBLE_LIMITS =
  'the ensemble has a leader; with ZooKeeper, writes are neither detected nor saved';

/** Mirror mode takes its facts from the promotion record, so it does not matter who has promoted. */
export function oldSourceOfMirror(
  context: ModeContext,
  isAnswering: IsAnswering,
  isPromoted: () => boolean,
): FindOldSource {
  return async signal => {
    if (!isPromoted()) return undefined;
    const { config, promotions } = context;
    // An outdated data directory can lead from one promotion straight to the next, in the other direction.
    const isCurrent = (): boolean =>
      isPromoted() && context.config.destEndpoints === config.destEndpoints;
    const prefix = utf8ToByteString(config.checkpointPrefix);
    const clusterId = await config.dataDir.clusterId();
    if (clusterId === undefined) return undefined;
    using destination = await destinationCluster(context).connect();
    const { checkpoint, answeredBy } = await orAborted(
      readCheckpoint(destination, checkpointKey(prefix, clusterId)),
      signal,
    );
    if (checkpoint === undefined)
      throw new Error('the promoted cluster has lost the record of its promotion');
    // A passive instance hears of a promotion at once, and would take its remaining puts for clients'.
    if (!isOpened(checkpoint) || checkpoint.stage.openMs === undefined) return undefined;
    const promoted: PromotedCluster = {
      promotionId: checkpoint.stage.atMs,
      openRevision: checkpoint.stage.openRevision,
      openMs: checkpoint.stage.openMs,
      isShared: !ownsAllKeys(checkpoint),
      isCurrent,
      openPromoted: async () => {
        const client = await destinationCluster({ ...context, config }).connect();
        return { client, [Symbol.dispose]: () => client.close() };
      },
    };
    if (config.source === 'zookeeper') return await watchEnsemble(context, isAnswering, promoted);
    const learnerId = checkpoint.learnerId ?? (await config.dataDir.identity.read())?.memberId;
    const reverseKey = fromByteString(checkpointKey(prefix, answeredBy));
    return await EtcdObserver.open(
      { ...context },
      {
        ...promoted,
        clusterId,
        commonRevision: checkpoint.revision,
        isStandby: client => hasReverseCheckpoint(client, reverseKey, checkpoint),
        watches: {
          haveContinued: async () =>
            checkpoint.stage.keepsHistory === true && !checkpoint.stage.isComplete,
          readSizes: async client => {
            const status = await client.status();
            return [
              { bytes: toNumber(status.dbSize), quotaBytes: await readQuota(context, status) },
            ];
          },
        },
        // Until it is done, the promotion may be using the learner.
        staleLearner: () =>
          config.source === 'raft' && promotions.current?.status?.step === 'done'
            ? learnerId
            : undefined,
      },
    );
  };
}

/** A checkpoint that had ended before this promotion belongs to an earlier failback. */
async function hasReverseCheckpoint(
  client: EtcdClient,
  key: Uint8Array,
  promotion: Checkpoint,
): Promise<boolean> {
  const [row] = (await unlessDenied(client.range({ key })))?.kvs ?? [];
  const checkpoint = row && tryDecodeCheckpoint(row.value ?? EMPTY_BYTES);
  if (checkpoint === undefined || checkpoint.writer === FAILBACK_WRITER) return false;
  return isActive(checkpoint) || timeOf(checkpoint) > timeOf(promotion);
}

/** ZooKeeper has no cluster ID to check, and no history that a client could read. */
async function watchEnsemble(
  context: Context,
  isAnswering: IsAnswering,
  promoted: PromotedCluster,
): Promise<OldSourceObserver> {
  const { config, environment, logger } = context;
  const writes = watchPromoted(context, promoted, await resumeWrites(context, promoted));
  const quiet = { config, environment, logger: logger.child({}, { level: 'warn' }) };
  let probe = { isUp: false, dueMs: 0 };
  return {
    isCurrent: promoted.isCurrent,
    observe: async signal => {
      if (performance.now() >= probe.dueMs) {
        const isUp = await orAborted(isAnswering({ ...quiet, signal }), signal);
        probe = { isUp, dueMs: performance.now() + ENSEMBLE_POLL_MS };
      }
      const status: OldSourceStatus = probe.isUp
        ? { state: 'writable', reason: ENSEMBLE_LIMITS }
        : { state: 'unreachable' };
      return { status: { ...status, ...promotedWriteTimes(writes) }, delayMs: WRITES_POLL_MS };
    },
    [Symbol.dispose]: () => writes[Symbol.dispose](),
  };
}
