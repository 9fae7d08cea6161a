import { mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { ERROR_CODES, type ErrorCode, isOfSource } from '../../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import type { RunningSyncer } from '../../../server/admin-client.ts';
import { broken, FeedDecoder } from './feed-frames.ts';
import { LOG_PATH, STATE_PATH } from './log-feed.ts';

/** The writer copies its state to its own disk first, and sends empty parts meanwhile. */
const COPY_TIMEOUT_MS = 120_000;
/**
 * Bytes of a copy that are flushed to disk at a time. With one flush at the end, the writer would have dropped the log
 * after the copy by then (`INSTALL_MS`); with large flushes, it would take us for stuck (`STUCK_MS`).
 */
const FLUSH_BYTES = 16 * 1024 ** 2;

/**
 * The writer's log behind `from`, as frames. Errors: those of RunningSyncer.stream, STANDBY_COLD in place of fatal ones;
 * STATUS_UNREACHABLE when it breaks off.
 */
export async function openLog(
  writer: RunningSyncer,
  from: { readonly index: number; readonly term: number },
  timeoutMs: number,
  signal: AbortSignal,
): Promise<AsyncIterable<Buffer>> {
  const path = `${LOG_PATH}?from=${from.index}&term=${from.term}`;
  const stream = await withoutFatalErrors("the writer's log", () =>
    writer.stream({ path, asOperator: true, timeoutMs, signal }),
  );
  return chunksOf(stream, writer.url);
}

/**
 * Writes a copy of the writer's state to `dir`, which must not be there. Errors: those of RunningSyncer.stream,
 * STATUS_UNREACHABLE when it breaks off, STANDBY_COLD in place of fatal ones.
 */
export async function receiveState(
  writer: RunningSyncer,
  dir: string,
  signal: AbortSignal,
): Promise<void> {
  await withoutFatalErrors(`a copy of the writer's state to ${dir}`, async () => {
    const stream = await writer.stream({
      path: STATE_PATH,
      asOperator: true,
      timeoutMs: COPY_TIMEOUT_MS,
      signal,
    });
    await writeParts(chunksOf(stream, writer.url), dir);
  });
}

/**
 * An error of the writer, or a lack of room for its state, must not end this standby, which can still take over. Errors:
 * STANDBY_COLD in place of fatal ones.
 */
export async function withoutFatalErrors<T>(what: string, take: () => Promise<T>): Promise<T> {
  try {
    return await take();
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (!isFatal(code)) throw error;
    const text = `could not take ${what}: ${message}`;
    throw new SyncerError('STANDBY_COLD', text, {}, { cause: error });
  }
}

/** True when a standby can't go on after this error: its own log or state is at fault, or the source's entries are. */
export function isFatal(code: ErrorCode): boolean {
  const { about, effect } = ERROR_CODES[code];
  return effect === 'stops' && (about === 'local' || isOfSource(code));
}

/** Errors: STATUS_UNREACHABLE when it breaks off. */
async function* chunksOf(stream: AsyncIterable<unknown>, url: string): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of stream) yield chunk as Buffer;
  } catch (error) {
    const text = `${url}: the stream broke off: ${errorText(error)}`;
    throw new SyncerError('STATUS_UNREACHABLE', text, {}, { cause: error });
  }
}

async function writeParts(stream: AsyncIterable<Buffer>, dir: string): Promise<void> {
  await mkdir(dir, { mode: 0o700 });
  const file = await open(join(dir, 'data.mdb'), 'w', 0o600);
  const decoder = new FeedDecoder();
  let isWhole = false;
  let unflushed = 0;
  try {
    for await (const chunk of stream) {
      for (const frame of decoder.push(chunk)) {
        if (frame.kind === 'part') {
          await file.writeFile(frame.bytes);
          unflushed += frame.bytes.length;
        } else if (frame.kind === 'end') isWhole = true;
        else throw broken(`${frame.kind} among the parts of a file`);
      }
      if (unflushed < FLUSH_BYTES) continue;
      await file.datasync();
      unflushed = 0;
    }
    await file.sync();
  } finally {
    await file.close();
  }
  if (!isWhole) throw broken('a file that is cut off');
}
