import type { ByteString } from '../../base/model/bytes.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import type { Audits } from '../audit/audits.ts';
import type { Destination } from '../pipeline/destination.ts';
import type { ReplicationEnd, RetireResult } from '../source-api/stream.ts';

/**
 * The replication that a promotion ends: a running pipeline, or the data that a stopped one left on
 * disk.
 */
export interface PromotionPipeline {
  readonly storage: Pick<LocalState, 'state'>;
  readonly destination: Destination;
  /** Last index received from the source. */
  readonly received: number;
  /** Last received index that is known to be committed. */
  readonly committed: number;
  /** Last index that the destination has, if that can be ahead of the state. */
  readonly confirmed?: number;
  /** Last index that the source is known to have committed, whether or not it has been received. */
  readonly sourceCommitted: number;
  /**
   * True once the destination has everything, including leases, that had been confirmed before this
   * pipeline started.
   */
  readonly isReady: boolean;
  /**
   * True if the destination has everything that was received. Anything missing has yet to arrive
   * from the source.
   */
  readonly isDrained: boolean;
  /** See `Pipeline.isBlocked`. Absent unless replication is running. */
  readonly isBlocked?: boolean;
  /** Number of entries so far in which clients changed replicated keys. Lease expiry does not count. */
  readonly writes: number;
  /** Returns one key from each of the newest `count` writes, up to three keys. */
  writtenKeys(count: number): readonly ByteString[];
  /** Milliseconds since the source's last message, if known. */
  readonly silentMs: number | undefined;
  /**
   * Milliseconds since the local data last had everything that the source had committed, if known.
   */
  readonly msSinceCaughtUp: number | undefined;
  /** The source's recent commit rate in entries per second, if known. */
  readonly sourceRate: number | undefined;
  /** Absent unless replication is running. */
  readonly audits?: Pick<Audits, 'changedKeys' | 'suspendRepairs'>;
  /** True while a snapshot is being received, or written to the destination. */
  readonly isSnapshotComing: boolean;
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** See `SourceStream.isContradicted`. */
  readonly isContradicted?: boolean;
  /** See `SourceStream.findRefutation`. Absent unless replication is running. */
  findRefutation?(signal: AbortSignal): Promise<string | undefined>;
  /** Stops applying entries for good. Resolves when all applied entries are confirmed. */
  freeze(): Promise<void>;
  /**
   * Signals that the destination is promoted, so the removal of the learner is no longer an error.
   */
  promoted(): void;
  /**
   * Releases whatever the source keeps for etcd-syncer, such as its learner. See
   * SourceStream.retire.
   */
  retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult>;
  /**
   * Counts the received entries after `index` that are client writes in the pair's scope. Returns
   * undefined if that is unknown.
   */
  writesAfter(index: number): Promise<number | undefined>;
}
