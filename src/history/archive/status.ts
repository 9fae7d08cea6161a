import type { SyncerError } from '../../base/errors/errors.ts';

/** The `archive` section of /status. Times are ISO 8601. */
export interface ArchiveStatus {
  readonly url: string;
  /**
   * - opening: the store has not been read yet.
   * - shipping: this process writes the archive.
   * - passive: the active instance does.
   * - blocked: `problem` keeps it from doing so.
   */
  readonly state: 'opening' | 'shipping' | 'passive' | 'blocked';
  readonly retention_seconds: number;
  /** What can be restored, oldest first. Absent until the store has been read. */
  readonly periods?: readonly Period[] | undefined;
  /**
   * How many seconds of writes a restore would lose now. It is 0 if the archive has every write, however
   * old its last slice is, and grows while the primary cannot be read. Absent while nothing can be restored.
   */
  readonly loss_seconds?: number | undefined;
  /** The interval between slices, within which `loss_seconds` normally stays. */
  readonly interval_seconds: number;
  /** When the latest proof passed. */
  readonly proven_at?: string | undefined;
  /** Why a later proof has failed, or could not be completed. Otherwise the damage found in the last hour. */
  readonly proof_problem?: ArchiveProblem | undefined;
  /** How many needed objects the latest proof found only as noncurrent versions. Absent if none. */
  readonly hidden_objects?: number | undefined;
  /** `confirmed` once a check or a restore has decrypted the archive. */
  readonly key: 'confirmed' | 'not-confirmed' | 'none';
  /** Why the archive does not advance. */
  readonly problem?: ArchiveProblem | undefined;
}

/** A fault stays in the status this long, so that an alert shows it although it is repaired at once. */
export const FAULT_SHOWN_MS = 3_600_000;

export interface ArchiveProblem {
  readonly code: string;
  readonly text: string;
}

export function problemOf(error: SyncerError | undefined): ArchiveProblem | undefined {
  return error && { code: error.code, text: error.message };
}

/** A span of time in which every moment can be restored. There is a gap before it, unless it says otherwise. */
export interface Period {
  readonly timeline: number;
  readonly cluster_id: string;
  readonly source: 'raft' | 'watch';
  readonly from_revision: number;
  readonly from: string;
  readonly to: string;
  /** Set if it begins where the previous period ends. */
  readonly continues?: true;
}
