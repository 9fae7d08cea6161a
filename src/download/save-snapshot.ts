import { randomUUID } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { ServiceError } from '@grpc/grpc-js';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { EMPTY_BYTES } from '../base/model/bytes.ts';
import { diskSpaceShortage } from '../base/util/files.ts';
import { pause } from '../base/util/pause.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { fromGrpcError } from '../etcd/client/grpc-errors.ts';
import { toId } from '../etcd/client/int64.ts';
import { Reader } from '../etcd/wire/cursor.ts';
import { RECEIVING_PREFIX } from '../storage/snapshot/pending-snapshots.ts';
import type { DatabaseSizes } from './database-sizes.ts';
import { type TransferSample, transferAbortReason } from './transfer-limit.ts';

const QUOTA_POLL_MS = 1_000;
/** Chunks arrive 32 KB at a time, and are buffered up to this size for the disk. */
const WRITE_BYTES = 4 * 1024 * 1024;

export interface SaveOptions {
  readonly client: EtcdClient;
  readonly sizes: Pick<DatabaseSizes, 'read'>;
  /** The snapshot directory. The next start removes unfinished files from it. */
  readonly dir: string;
  /** Called with the bytes received so far, and the total. */
  readonly onProgress: (bytes: number, totalBytes: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Downloads a snapshot from a source member, as `etcdctl snapshot save` does, and returns its path.
 *
 * A member cannot reuse freed pages while it sends a snapshot, so its database grows with every
 * write. The transfer is aborted with SOURCE_SPACE before the database nears its quota. Throws
 * SNAPSHOT_WRITE if the file cannot be written.
 */
export async function saveSnapshot(options: SaveOptions): Promise<string> {
  const { client, dir, signal } = options;
  const file = join(dir, `${RECEIVING_PREFIX}${randomUUID()}.db`);
  const quotaAbort = new AbortController();
  const combined = AbortSignal.any([signal, quotaAbort.signal]);
  const received = { bytes: 0 };
  const { header, dbSize } = await client.status();
  const memberId = toId(header?.member_id);
  const watching = watchQuota(options, memberId, received, combined)
    .then(reason => quotaAbort.abort(reason))
    // It rejects only when the signal is aborted.
    .catch(() => undefined);
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const shortage = await diskSpaceShortage(dir, Number(dbSize ?? 0));
    if (shortage !== undefined) throw new SyncerError('SNAPSHOT_WRITE', `${dir}: ${shortage}`);
    const out = createWriteStream(file, { mode: 0o600, highWaterMark: WRITE_BYTES });
    await pipeline(snapshotChunks(options, received, combined), out);
    // A cancelled stream may end as if it were complete.
    combined.throwIfAborted();
    return file;
  } catch (error) {
    await rm(file, { force: true });
    combined.throwIfAborted();
    if (error instanceof SyncerError) throw error;
    const text = `${file}: ${errorText(error)}`;
    throw new SyncerError('SNAPSHOT_WRITE', text, { file }, { cause: error });
  } finally {
    quotaAbort.abort();
    await watching;
  }
}

/** Yields the bytes of the database as they arrive, followed by its hash. */
async function* snapshotChunks(
  { client, onProgress }: SaveOptions,
  received: { bytes: number },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const stream = await client.snapshot();
  const cancel = (): void => stream.cancel();
  signal.addEventListener('abort', cancel);
  if (signal.aborted) cancel();
  try {
    for await (const response of stream) {
      const { blob, remaining } = decodeChunk(response as Buffer);
      received.bytes += blob.length;
      onProgress(received.bytes, received.bytes + remaining);
      yield blob;
    }
  } catch (error) {
    throw fromGrpcError(error as ServiceError, 'Maintenance/Snapshot', client.endpoint, 'source');
  } finally {
    signal.removeEventListener('abort', cancel);
    cancel();
  }
}

/**
 * Monitors the member's quota, and resolves with the error that aborts the transfer. Rejects when
 * the signal is aborted.
 */
async function watchQuota(
  { sizes }: SaveOptions,
  memberId: bigint,
  received: { readonly bytes: number },
  signal: AbortSignal,
): Promise<SyncerError> {
  const samples: TransferSample[] = [];
  for (;;) {
    const [size] = await sizes.read([{ id: memberId, clientUrls: [] }]);
    const atMs = performance.now();
    if (size !== undefined) samples.push({ atMs, receivedBytes: received.bytes, size });
    const reason = transferAbortReason(samples, atMs);
    if (reason !== undefined) {
      const text = `aborted the snapshot of member ${memberId.toString(16)}: ${reason}`;
      return new SyncerError('SOURCE_SPACE', text);
    }
    await pause(QUOTA_POLL_MS, signal);
  }
}

/** etcdserverpb.SnapshotResponse: 2 remaining_bytes, 3 blob. */
function decodeChunk(response: Buffer): { readonly blob: Uint8Array; readonly remaining: number } {
  const reader = new Reader(response);
  let [blob, remaining] = [EMPTY_BYTES, 0];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x10) remaining = reader.uint();
    else if (tag === 0x1a) blob = reader.slice();
    else reader.skip(tag);
  }
  return { blob, remaining };
}
