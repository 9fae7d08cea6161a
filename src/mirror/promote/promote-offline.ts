import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toOperationError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import type { OpenedCheckpoint } from '../../checkpoint/types.ts';
import type { Context } from '../../config/context.ts';
import { FINISH_REQUEST } from '../../server/operations/promotion-queue.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import { findRehearsal } from '../rehearsal/evidence.ts';
import type { IsAnswering, OpenOfflineSource } from '../source-api/source.ts';
import { refusePromoted } from '../writer/validate-checkpoint.ts';
import { OfflinePipeline } from './offline-pipeline.ts';
import type { MirrorPromotion } from './promotion.ts';

export interface OfflinePromotionTarget {
  readonly clusterId: bigint;
  readonly client: EtcdClient;
  /** With --ha: returns the proof that this instance is the active one. */
  readonly fence: (() => Fence) | undefined;
  readonly signal: AbortSignal;
}

interface PromoteOfflineOptions extends Context, OfflinePromotionTarget {
  readonly errors: ErrorLog;
  readonly openOffline: OpenOfflineSource;
  readonly isAnswering: IsAnswering;
  /** True if this process is `etcd-syncer promote` rather than `run`. */
  readonly isPromoteCommand: boolean;
}

/**
 * Promotes from the data directory alone, without the source, or resumes a promotion that the
 * destination has a record of. Then "settles" the leases: revokes those that no client renews in
 * time.
 *
 * Returns false if `run` should reconnect to the source, because the promotion was a dry run, or
 * failed before its point of no return (the writing of that record).
 */
export async function promoteOffline(
  promotion: MirrorPromotion,
  options: PromoteOfflineOptions,
): Promise<boolean> {
  const { client, signal, isPromoteCommand } = options;
  const { dryRun } = promotion.request;
  const replication = await OfflinePipeline.open(
    dryRun ? { ...options, isSourceReachable: () => options.isAnswering(options) } : options,
    options.openOffline,
  );
  const until = AbortSignal.any([signal, replication.failed, promotion.cancelled]);
  try {
    const rehearsal = dryRun ? await findRehearsal(options, client, options.clusterId) : undefined;
    const found = rehearsal ?? (await promotion.findRecord(client, until));
    const recorded = found?.stage.kind === 'rehearsing' ? undefined : found;
    if (recorded === undefined && promotion.request === FINISH_REQUEST)
      throw new SyncerError('PROMOTE_CALLED_OFF', 'the promotion has been taken back');
    // The role loop discards a rehearsal before it comes here.
    if (isRehearsing(found) && !dryRun) refusePromoted(found);
    if (recorded !== undefined) {
      reportAlreadyPromoted(recorded, options);
      await promotion.resume(replication, recorded, until);
    } else {
      if (!dryRun) await orAborted(replication.start(), until);
      await promotion.run(replication, until);
    }
    if (!dryRun) await promotion.settle(replication.storage.state, client, until);
    return isPromoteCommand || !dryRun;
  } catch (thrown) {
    const error = toOperationError(thrown);
    promotion.failed(error);
    if (isPromoteCommand || promotion.isRecorded || signal.aborted) throw thrown;
    options.errors.report(error);
    return false;
  } finally {
    await replication.close();
  }
}

/**
 * Reports DEST_PROMOTED if `run` finds a promotion that is already complete. The record may be an
 * old one, and a process that was started to replicate must not look healthy while it does nothing.
 */
function reportAlreadyPromoted(
  { index, stage: promotionRecord }: OpenedCheckpoint,
  { isPromoteCommand, errors }: PromoteOfflineOptions,
): void {
  if (isPromoteCommand || !promotionRecord.areLeasesSettled) return;
  const at = new Date(promotionRecord.atMs).toISOString();
  const text = `the standby was promoted at ${at}, at entry ${index}: nothing is being replicated`;
  errors.report(new SyncerError('DEST_PROMOTED', text));
}
