import { freeBytes } from '../../base/util/files.ts';

/** Left free for small files, and for the append that crosses the limit. At most a quarter. */
const HEADROOM_BYTES = 64 * 1024 ** 2;
/** With less free space than this, even a small snapshot may not fit (`diskSpaceShortage`). */
const SHORT_BYTES = 512 * 1024 ** 2;

/** How much of its file system a log can use. */
export interface DiskShare {
  /** The size at which the log would nearly fill the disk. */
  readonly limitBytes: number;
  /** True if entries should be kept only as long as replication needs them. */
  readonly isShort: boolean;
}

export const UNMEASURED: DiskShare = { limitBytes: Number.POSITIVE_INFINITY, isShort: false };

/** @param usedBytes what the log has written to `dir` */
export async function measureDiskShare(dir: string, usedBytes: number): Promise<DiskShare> {
  const free = await freeBytes(dir);
  const room = usedBytes + free;
  return {
    limitBytes: Math.floor(room - Math.min(HEADROOM_BYTES, room / 4)),
    isShort: free < SHORT_BYTES,
  };
}
