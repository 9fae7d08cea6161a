import type { NextStep } from '../base/model/next-step.ts';
import { clientsToStop } from '../clusters/primary/closed.ts';
import type { PrimaryRecord } from '../clusters/primary/record.ts';
import { isAboutClosedRecord } from '../promotion/issues.ts';
import type { PromotionStatus } from '../promotion/types.ts';

/** The winning primary record. A conflict has only `open`, `conflict` and `problem`. */
export interface PrimaryStatus {
  readonly cluster_id?: string | undefined;
  readonly epoch?: number | undefined;
  readonly cause?: PrimaryRecord['cause'] | undefined;
  /** Whether clients may switch to that cluster. */
  readonly open: boolean;
  readonly closed_for?: PrimaryRecord['closedFor'];
  readonly conflict?: string | undefined;
  /** Why the record does not lead clients to the primary, and what to do. */
  readonly problem?: string | undefined;
  /** The cluster whose confirmation as the primary would end the problem. */
  readonly to_confirm?: string | undefined;
}

export function confirmationStep(status: PrimaryStatus): NextStep | undefined {
  const { to_confirm, epoch, open, closed_for } = status;
  if (to_confirm === undefined) return undefined;
  const args = ['promote', `--confirm-primary=${to_confirm}`];
  return epoch !== undefined && !open
    ? { action: 'run', args, first: `Stop ${clientsToStop(closed_for)}.` }
    : { action: 'run', args, only_if: `cluster ${to_confirm} is the primary` };
}

export function describePrimary({
  cluster_id,
  epoch,
  cause,
  open,
  conflict,
}: PrimaryStatus): string {
  if (conflict !== undefined) return `CONFLICT: ${conflict}`;
  if (epoch === undefined) return 'MISSING';
  return `cluster ${cluster_id}, epoch ${epoch} (${cause}), ${open ? 'open' : 'CLOSED'} to clients`;
}

/** Drops a promotion's warning about its closed record, once the operator has confirmed the primary. */
export function afterConfirmation(
  promotion: PromotionStatus,
  record: PrimaryStatus | undefined,
): PromotionStatus {
  const { cause, epoch = 0 } = record ?? {};
  const isConfirmed = cause === 'confirmation' && epoch > Date.parse(promotion.promoted_at ?? '');
  if (!isConfirmed) return promotion;
  return {
    ...promotion,
    warnings: promotion.warnings.filter(issue => !isAboutClosedRecord(issue)),
  };
}
