import { type FileHandle, open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Position } from '../../base/model/position.ts';
import { syncDirectory } from '../../base/util/files.ts';

/** One file of the log. */
export interface Segment {
  readonly number: number;
  readonly path: string;
  /** Made before its first write. */
  file: FileHandle | undefined;
  /** True when the segment's first write, which ends with term and vote, is on disk, so that earlier segments may go. */
  isDurable: boolean;
  /** The entry before the first one of this segment. */
  readonly base: Position;
  /** Bytes written or handed over for writing. */
  sizeBytes: number;
}

export function segmentPath(dir: string, number: number): string {
  return join(dir, `${String(number).padStart(16, '0')}.log`);
}

/** Creates the file of a new segment, mode 0600, and makes its name durable. */
export async function createSegmentFile(path: string): Promise<FileHandle> {
  const file = await open(path, 'wx+', 0o600);
  await syncDirectory(dirname(path));
  return file;
}
