import { type FileHandle, open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Position } from '../../base/model/position.ts';
import { syncDirectory } from '../../base/util/files.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';

/** One file of the log. */
export interface Segment {
  readonly number: number;
  readonly path: string;
  /** undefined until the file is created, just before the first write. */
  file: FileHandle | undefined;
  /**
   * True once the segment's first write, which ends with the term and vote, is on disk. Only then
   * may earlier segments be removed.
   */
  isDurable: boolean;
  /** The entry before the segment's first. */
  readonly base: Position;
  /** Bytes written or being written. */
  sizeBytes: number;
  /** When it last got an entry, by the wall clock. After a restart, when its file was last written. */
  appendedMs: number;
}

/** Follows a log's files and commits. No method may throw or reject. */
export interface LogObserver {
  /** The segment's first write is on disk. */
  onSegment(segment: Segment): void;
  onCommit(index: number): void;
  /** All entries are about to be discarded, and the log restarts after `index`. */
  onReset(base: Position): void;
  onClose(): void;
  /** Resolves once the events so far have been handled. The log deletes no file before that. */
  idle(): Promise<void>;
}

export function segmentPath(dir: string, number: number): string {
  return join(dir, `${String(number).padStart(16, '0')}.log`);
}

/** Creates a segment file with mode 0600, and fsyncs its directory. */
export async function createSegmentFile(path: string): Promise<FileHandle> {
  const file = await open(path, 'wx+', 0o600);
  await undoOnError(
    () => syncDirectory(dirname(path)),
    () => file.close(),
  );
  return file;
}
