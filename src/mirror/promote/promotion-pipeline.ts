import type { ByteString } from '../../base/model/bytes.ts';
import type { KeptState } from '../../storage/data-dir/storage.ts';
import type { Destination } from '../pipeline/destination.ts';
import type { End, GivenUp } from '../source/stream.ts';

/** The replication to promote: a running one, or the data that a stopped one has left on disk. */
export interface CutOverPipeline {
  readonly storage: Pick<KeptState, 'state'>;
  readonly destination: Destination;
  /** Last index read from the wire. */
  readonly received: number;
  /** Last index known committed. */
  readonly committed: number;
  /** Last index that the source is known to have committed, whether or not it has come. */
  readonly sourceCommitted: number;
  /** True once the destination has everything that was confirmed before the start, including leases. */
  readonly isReady: boolean;
  /** True when the destination has all that was received: anything missing must still come from the source. */
  readonly isDrained: boolean;
  /** Number of entries so far in which clients changed keys; the end of a lease does not count. */
  readonly writes: number;
  /** Returns one key from each of the newest `count` writes; three keys at most. */
  writtenKeys(count: number): readonly ByteString[];
  /** Milliseconds since anything was heard of the source; undefined = not known. */
  readonly silentMs: number | undefined;
  /** Milliseconds since all that the source had committed was known to be here; undefined = not known. */
  readonly sinceLevelMs: number | undefined;
  /** Entries a second that the source has committed of late; undefined = not known. */
  readonly sourceRate: number | undefined;
  /** A snapshot is being received, or brought to the destination. */
  readonly isSnapshotComing: boolean;
  /** An index that was committed when this was called; undefined when the source told none in time. */
  readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** Takes no further entry, for good; resolves when all that were taken are confirmed. */
  freeze(): Promise<void>;
  /** The destination is promoted: the end of the seat is no failure any more. */
  promoted(): void;
  /** See SourceStream.giveUp. */
  giveUp(end: End, signal: AbortSignal): Promise<GivenUp>;
  /** Entries received behind `index` with which clients wrote to the source; undefined = not known. */
  writesAfter(index: number): Promise<number | undefined>;
}
