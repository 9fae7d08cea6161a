import { closeSync, createReadStream, openSync, readSync } from 'node:fs';
import { unwrittenFiles } from './dry-run.ts';

/** Returns the beginning of a file. It reads sequentially, so that the path may be a pipe. */
export function readAtMost(path: string, maxBytes: number): Buffer {
  const unwritten = unwrittenFiles()?.get(path);
  if (unwritten !== undefined) return Buffer.from(unwritten).subarray(0, maxBytes);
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
  const unwritten = unwrittenFiles()?.get(path);
  if (unwritten !== undefined) return Buffer.from(unwritten);
  const bytes = await readUnlessLonger(createReadStream(path), maxMiB * 1024 ** 2);
  if (bytes === undefined) throw new Error(`the file is larger than the limit of ${maxMiB} MiB`);
  return bytes;
}

/** Reads a stream to its end. Returns undefined as soon as it exceeds the limit. */
export async function readUnlessLonger(
  stream: AsyncIterable<Buffer>,
  maxBytes: number,
): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > maxBytes) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length);
}
