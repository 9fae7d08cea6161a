import type { PromotionIssue } from './issues.ts';
import type { Loss, PromotionRequest } from './types.ts';

/*
 * Decides whether a failover compacts although skip-compaction is stored. A watcher may have seen a
 * lost write create a key, and only etcd's "compacted" error makes it drop that key. For `promote`,
 * its dry run and /status. Pure.
 */

const REASONS: Readonly<Record<Loss, string>> = {
  known: 'the primary has accepted writes that the standby lacks',
  'cut-off': 'the primary kept serving clients after replication had stopped',
  unwatched: 'etcd-syncer has not been running for the whole outage',
  kubernetes: "the standby has Kubernetes' data",
};

/** True if evidence of lost writes or of Kubernetes would change the request. A rehearsal loses no writes. */
export function dependsOnLoss(request: PromotionRequest): boolean {
  const { skipCompaction = false, forcesSkipCompaction, acceptLoss, rehearsal } = request;
  return skipCompaction && acceptLoss && !forcesSkipCompaction && !rehearsal;
}

export function afterLoss(request: PromotionRequest, loss: Loss | undefined): PromotionRequest {
  if (loss === undefined || !dependsOnLoss(request)) return request;
  return { ...request, skipCompaction: false, compactsFor: loss };
}

/** Completes the sentence "The failover compacts ...". */
export function explainCompaction(loss: Loss): string {
  return `although skip-compaction is set, so that no watcher keeps a lost write: ${REASONS[loss]}`;
}

export function warnOfCompaction(
  { compactsFor, dryRun }: PromotionRequest,
  mayHaveTenants: boolean,
): PromotionIssue[] {
  if (compactsFor === undefined) return [];
  const flag = '--skip-compaction';
  const mayInsist = dryRun && compactsFor !== 'kubernetes';
  const remedy = mayInsist ? `. To let watches continue anyway, add ${flag} to this command` : '';
  const tenants = mayHaveTenants ? '. Any other tenants of the standby lose their history too' : '';
  const text = `this failover compacts ${explainCompaction(compactsFor)}${tenants}${remedy}`;
  return [{ kind: 'accepted-cost', flag, text }];
}
