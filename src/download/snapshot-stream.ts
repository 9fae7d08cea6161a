import { status } from '@grpc/grpc-js';
import { SyncerError } from '../base/errors/errors.ts';
import { EMPTY_BYTES } from '../base/model/bytes.ts';
import { Condition } from '../base/util/condition.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import type { RateLimiter } from '../base/util/rate-limiter.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { Reader } from '../etcd/wire/cursor.ts';

/** The stream is paused while more than this is waiting to be written. */
const QUEUE_BYTES = 256 * 1024;
/** Part of a message raises no event, so the bytes are counted this often per timeout. */
const STALL_CHECKS = 10;

export interface SnapshotChunk {
  /** The next bytes of the database, or of the hash that follows it. */
  readonly blob: Uint8Array;
  readonly remainingBytes: number;
  /** Time spent waiting for the network or the rate limit since the previous chunk. */
  readonly waitedMs: number;
}

export interface SnapshotStreamOptions {
  readonly isGzip: boolean;
  readonly limiter: RateLimiter | undefined;
  /** How long the member may send nothing at all. Part of a message counts as progress. */
  readonly stalledMs: number;
  readonly signal: AbortSignal;
}

/** A member stopped sending its snapshot without closing the connection. */
export class SnapshotStalled extends SyncerError {
  constructor(endpoint: string) {
    super('SOURCE_UNREACHABLE', `${endpoint} stopped sending its snapshot`);
  }
}

/** Yields a member's snapshot as it arrives. Leaving the loop cancels the call. */
export async function* streamSnapshot(
  client: Pick<EtcdClient, 'snapshot' | 'endpoint'>,
  { isGzip, limiter, stalledMs, signal }: SnapshotStreamOptions,
): AsyncGenerator<SnapshotChunk> {
  const queue: Uint8Array[] = [];
  const changed = new Condition();
  let queuedBytes = 0;
  let end: { readonly error: SyncerError | undefined } | undefined;
  const opening = client.snapshot(isGzip, {
    onMessage: message => {
      queue.push(message);
      queuedBytes += message.length;
      if (queuedBytes > QUEUE_BYTES) call.pause();
      changed.notify();
    },
    onEnd: error => {
      end = { error };
      changed.notify();
    },
  });
  const call = await orAborted(opening, signal);
  const hasNews = (): boolean => queue.length > 0 || end !== undefined;
  let countedBytes = 0;
  try {
    for (;;) {
      signal.throwIfAborted();
      const startMs = performance.now();
      if (queue.length === 0) call.resume();
      for (let silentChecks = 0; !hasNews();) {
        if (silentChecks === STALL_CHECKS) throw new SnapshotStalled(client.endpoint);
        const before = call.receivedBytes;
        await changed.until(hasNews, { timeoutMs: stalledMs / STALL_CHECKS, signal });
        silentChecks = call.receivedBytes === before ? silentChecks + 1 : 0;
      }
      if (end?.error !== undefined) throw end.error;
      const message = queue.shift();
      if (message === undefined) return;
      queuedBytes -= message.length;
      const wireBytes = call.receivedBytes - countedBytes;
      countedBytes += wireBytes;
      await limiter?.take(wireBytes, signal);
      yield { ...decodeResponse(message), waitedMs: performance.now() - startMs };
    }
  } finally {
    call.cancel(status.CANCELLED, 'the snapshot is no longer needed');
  }
}

/** etcdserverpb.SnapshotResponse: 2 remaining_bytes, 3 blob. */
function decodeResponse(response: Uint8Array): Omit<SnapshotChunk, 'waitedMs'> {
  const reader = new Reader(response);
  let [blob, remainingBytes] = [EMPTY_BYTES, 0];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x10) remainingBytes = reader.uint();
    else if (tag === 0x1a) blob = reader.slice();
    else reader.skip(tag);
  }
  return { blob, remainingBytes };
}
