import type { KeptState } from '../data/storage.ts';
import type { ByteString } from '../model/bytes.ts';
import type { Destination } from '../pipeline/destination.ts';
import type { End, GivenUp } from '../source/source.ts';

/** What is promoted: a running replication, or what one that ended has left on the disk. */
export interface CutOverPipeline {
  readonly storage: Pick<KeptState, 'state'>;
  readonly destination: Destination;
  /** Last index read from the wire. */
  readonly received: number;
  /** Last index known committed. */
  readonly committed: number;
  /** Last index that the source is known to have committed, whether or not it has come. */
  readonly sourceCommitted: number;
  /** The destination has what was confirmed before the start, with its leases. */
  readonly isReady: boolean;
  /** The destination has all that came of the source: what is missing has to come from there. */
  readonly isDrained: boolean;
  /** Entries so far with which clients changed keys; the end of a lease is none. */
  readonly writes: number;
  /** A key of each of the newest of them, of three at the most. */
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
  /** See SourceStream. */
  giveUp(end: End, signal: AbortSignal): Promise<GivenUp>;
  /** Entries received behind `index` with which clients wrote to the source; undefined = not known. */
  writesAfter(index: number): Promise<number | undefined>;
}
