import type { SyncerError } from '../../base/errors/errors.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { Commit } from '../../etcd/bbolt/meta.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Base } from '../store/layout.ts';
import type { SourceFacts } from '../store/source-facts.ts';
import type { TimeMarks } from '../store/time-marks.ts';

/** The base of a cluster that has not applied any entry. */
export const EMPTY_BASE: Base = { index: 0, revision: 1, timeMs: 0 };

/** Consecutive entries of one cluster, with at least one base to apply them to. */
export interface Timeline {
  readonly id: number;
  /** 0n for a snapshot alone, which names only its `memberIds`. */
  readonly clusterId: bigint;
  readonly memberIds?: readonly bigint[];
  /** The oldest of `bases`. */
  readonly start: Base;
  readonly bases: readonly Base[];
  /** The last moment that the timeline covers; undefined if it has no times. */
  readonly endMs: number | undefined;
  /** 0 if unknown. */
  readonly lastIndex: number;
  /** True if later entries went to another timeline, even to one that has no base yet. */
  readonly endsInGap: boolean;
  /** Why the entries in that gap cannot be read, if they were recorded. */
  readonly gapError?: SyncerError | undefined;
  /** True if it is read from an archive, which no longer grows, and from which every read is a download. */
  readonly isArchived?: boolean;
  /** True if the next timeline begins with this one's last revision and data, after a switchover. */
  readonly isContinued?: boolean;
  /** Up to this revision, the writes come from a snapshot's rows; see past-revisions.ts. */
  readonly rowsUpTo?: number;
  /** What the results rest on, and could not be verified. */
  readonly assumption?: string | undefined;
  /** Set if the entries come from an etcd member's WAL. */
  readonly memberFiles?: MemberFiles;
  /** Reads the time marks from a base on: at least up to `untilMs`, and to the end of a gap there. */
  marks(base: Base, untilMs: number): Promise<TimeMarks>;
  /** Reads the users and roles of a recorded base, without verifying the whole file. */
  authAt?(base: Base): Promise<AuthState>;
  /** @param hash 'known' skips the base's checksum, which reads the whole file */
  open(base: Base, hash?: 'check' | 'known'): Promise<ReplayInput>;
}

/** What a timeline uses of an etcd member's files. */
export interface MemberFiles {
  readonly database?: { readonly path: string; readonly commit: Commit; readonly hasHash: boolean };
  /** The last entry whose result they have. */
  readonly lastIndex: number;
  /** Why the database, or its last commit, is not used. */
  readonly damage?: string | undefined;
  /** Why entries after `lastIndex` may be lost. */
  readonly gap?: string | undefined;
}

/** A base and the entries after it. The files are open, so retention cannot take them away. */
export interface ReplayInput extends AsyncDisposable {
  /** undefined for EMPTY_BASE. If the base has a lower revision, the replay starts within it. */
  readonly snapshot: SnapshotFile | undefined;
  readonly facts: SourceFacts;
  /** An archive adds to them, and to the facts' readings, as its entries are read. */
  readonly marks: TimeMarks;
  /** For showing progress; 0 if unknown. */
  readonly lastIndex: number;
  /** If set, later entries may not have been committed. */
  readonly commit?: number;
  /** Each call reads them from the base on. */
  entries(): AsyncIterable<readonly Entry[]>;
}
