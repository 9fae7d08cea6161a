import { closeSync, createReadStream, openSync, readSync } from 'node:fs';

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

/** Reads a file that should be small. Throws as soon as it exceeds the limit, even if it is a device or a pipe. */
export async function readSmallFile(path: string, maxMiB = 1): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > maxMiB * 1024 ** 2)
      throw new Error(`the file is larger than the limit of ${maxMiB} MiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length);
}
