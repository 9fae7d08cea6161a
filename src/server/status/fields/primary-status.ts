import type { PrimaryRecord } from '../../../clusters/primary/record.ts';

/** The winning primary record. A conflict has only `open`, `conflict` and `problem`. */
export interface PrimaryStatus {
  readonly cluster_id?: string | undefined;
  readonly epoch?: number | undefined;
  readonly cause?: PrimaryRecord['cause'] | undefined;
  /** Whether clients may switch to that cluster. */
  readonly open: boolean;
  readonly conflict?: string | undefined;
  /** Why the record does not lead clients to the primary, and what to do. */
  readonly problem?: string | undefined;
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
