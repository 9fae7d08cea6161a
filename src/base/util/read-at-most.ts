import { closeSync, openSync, readSync } from 'node:fs';

/** Returns the beginning of a file. It reads sequentially, so that the path may be a pipe. */
export function readAtMost(path: string, maxBytes: number): Buffer {
  const buffer = Buffer.alloc(maxBytes);
  const file = openSync(path, 'r');
  try {
    let length = 0;
    for (;;) {
      const read = readSync(file, buffer, length, maxBytes - length, null);
      length += read;
      if (read === 0 || length === maxBytes) return buffer.subarray(0, length);
    }
  } finally {
    closeSync(file);
  }
}
