import { mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../../../base/errors/errors.ts';
import { startTask } from '../../../../base/tasks.ts';
import { corruptFeed, FeedDecoder } from '../../../../learner/ha/feed-frames.ts';
import { withoutFatalErrors } from '../../../../learner/ha/passive-errors.ts';
import type { RemoteSyncer } from '../../../../server/admin-client.ts';
import { LOG_PATH, STATE_PATH } from './log-feed.ts';

/*
 * The passive instance's side of the HTTP feed that log-feed.ts serves under --ha. It fetches the
 * active instance's log, or a copy of its state.
 */

/**
 * The active instance first copies its state to its own disk, and sends empty parts in the
 * meantime.
 */
const COPY_TIMEOUT_MS = 120_000;
/**
 * A state copy is fsynced in chunks of this size. A single fsync at the end could outlast the time
 * for which the active instance keeps the log after the copy (`INSTALL_MS`). Larger chunks would
 * stall the download for so long that the active instance disconnects (`STUCK_MS`).
 */
const FLUSH_BYTES = 16 * 1024 ** 2;

/**
 * Opens a stream of frames with the active instance's log after `from`. Fatal errors become
 * PASSIVE_COLD. The stream throws STATUS_UNREACHABLE if it is interrupted.
 */
export async function openLog(
  active: RemoteSyncer,
  from: { readonly index: number; readonly term: number },
  timeoutMs: number,
  signal: AbortSignal,
): Promise<AsyncIterable<Buffer>> {
  const path = `${LOG_PATH}?from=${from.index}&term=${from.term}`;
  const stream = await withoutFatalErrors("the active instance's log", () =>
    active.stream({ path, asOperator: true, timeoutMs, signal }),
  );
  return chunksOf(stream, active.url);
}

/**
 * Downloads a copy of the active instance's state into `dir`, which must not exist. Fatal errors
 * become PASSIVE_COLD. Throws STATUS_UNREACHABLE if the stream is interrupted.
 */
export async function receiveState(
  active: RemoteSyncer,
  dir: string,
  signal: AbortSignal,
): Promise<void> {
  await withoutFatalErrors(`a copy of the active instance's state into ${dir}`, async () => {
    const stream = await active.stream({
      path: STATE_PATH,
      asOperator: true,
      timeoutMs: COPY_TIMEOUT_MS,
      signal,
    });
    await writeParts(chunksOf(stream, active.url), dir);
  });
}

async function* chunksOf(stream: AsyncIterable<unknown>, url: string): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of stream) yield chunk as Buffer;
  } catch (error) {
    const text = `${url}: the stream was interrupted: ${errorText(error)}`;
    throw new SyncerError('STATUS_UNREACHABLE', text, {}, { cause: error });
  }
}

async function writeParts(stream: AsyncIterable<Buffer>, dir: string): Promise<void> {
  using task = startTask("copying the active instance's state", 'bytes');
  await mkdir(dir, { mode: 0o700 });
  const file = await open(join(dir, 'data.mdb'), 'w', 0o600);
  const decoder = new FeedDecoder();
  let isComplete = false;
  let unflushed = 0;
  try {
    for await (const chunk of stream) {
      task.advance(chunk.length);
      for (const frame of decoder.push(chunk)) {
        if (frame.kind === 'part') {
          await file.writeFile(frame.bytes);
          unflushed += frame.bytes.length;
        } else if (frame.kind === 'end') isComplete = true;
        else throw corruptFeed(`unexpected ${frame.kind} frame in a state copy`);
      }
      if (unflushed < FLUSH_BYTES) continue;
      await file.datasync();
      unflushed = 0;
    }
    await file.sync();
  } finally {
    await file.close();
  }
  if (!isComplete) throw corruptFeed('truncated state copy');
}
