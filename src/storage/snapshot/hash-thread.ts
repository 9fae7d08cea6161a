import { on } from 'node:events';
import type { FileHandle } from 'node:fs/promises';
import { Worker } from 'node:worker_threads';
import { startBackgroundTask } from '../../base/tasks.ts';

/** Sends the number of bytes hashed so far, and finally the digest. */
const PROGRAM = `
  const { parentPort, workerData: { fd, bytes } } = require('node:worker_threads');
  const hash = require('node:crypto').createHash('sha256');
  const buffer = Buffer.allocUnsafe(1024 * 1024);
  for (let at = 0; at < bytes; parentPort.postMessage(at)) {
    const read = require('node:fs').readSync(fd, buffer, 0, Math.min(buffer.length, bytes - at), at);
    if (read === 0) throw new Error('unexpected end of file at byte ' + at);
    hash.update(buffer.subarray(0, read));
    at += read;
  }
  parentPort.postMessage(hash.digest());
`;

/**
 * Returns the SHA-256 of a file's first `bytes` bytes. It uses a worker thread, because Node.js hashes
 * a stream only synchronously. The handle must stay open until the promise has settled.
 */
export async function hashInThread(
  { fd }: FileHandle,
  bytes: number,
  signal: AbortSignal,
): Promise<Buffer> {
  signal.throwIfAborted();
  using task = startBackgroundTask('hashing a snapshot', 'bytes');
  const worker = new Worker(PROGRAM, { eval: true, execArgv: [], workerData: { fd, bytes } });
  try {
    for await (const [message] of on(worker, 'message', { signal, close: ['exit'] })) {
      if (typeof message !== 'number') return Buffer.from(message);
      task.report(message, bytes);
    }
    throw new Error('the thread that hashes the file has ended early');
  } finally {
    await worker.terminate();
  }
}
