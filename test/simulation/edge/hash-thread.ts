import { createHash } from 'node:crypto';
import type { FileHandle } from './file-handle.ts';

/** Replaces the worker thread that hashes a file. */
export async function hashInThread(file: FileHandle, bytes: number): Promise<Buffer> {
  const { buffer } = await file.read(Buffer.alloc(bytes), 0, bytes, 0);
  return createHash('sha256').update(buffer).digest();
}
