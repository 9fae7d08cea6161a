import { status as grpcStatus } from '@grpc/grpc-js';
import { SyncerError } from '../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../base/model/bytes.ts';
import type { RevisionRange } from '../status/old-source-status.ts';
import type { EtcdClient, WatchStream } from '../etcd/client/etcd-client.ts';
import { isResponseTooLarge } from '../etcd/client/grpc-errors.ts';
import { toBigInt, toNumber } from '../etcd/client/int64.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';
import type { Change } from './change.ts';

const MAX_MESSAGE_BYTES = 64 * 1024 * 1024;
/** The most revisions that etcd puts in one response (watchBatchMaxRevs). */
const MAX_MESSAGE_REVISIONS = 1_000;
/** The stream is paused once this much is waiting to be saved. */
const MAX_BUFFERED_BYTES = 8 * 1024 * 1024;
/**
 * Before etcd 3.4.25 and 3.5.8, a progress notification may overtake events. So it is requested only
 * after this much silence, which is longer while the member may be reading its history.
 */
const QUIET_MS = { catchingUp: 5_000, caughtUp: 500 };
const STALLED_MS = 30_000;

type WatchClient = Pick<EtcdClient, 'watchBytes' | 'dropToken'>;

/** Buffers the changes under one prefix. It ends at the first gap or error, and is then replaced. */
export class PrefixWatch implements Disposable {
  readonly #client: WatchClient;
  #stream: WatchStream | undefined;
  #reached: number;
  #responses: { changes: Change[]; readonly bytes: number }[] = [];
  #bufferedBytes = 0;
  #stage: keyof typeof QUIET_MS = 'catchingUp';
  #activity = { receivedBytes: 0, atMs: performance.now() };
  #end: { readonly gap: RevisionRange } | { readonly error: unknown } | undefined;

  constructor(client: WatchClient, after: number) {
    this.#client = client;
    this.#reached = after;
  }

  /** The revision up to which all changes have been received. */
  get reached(): number {
    return this.#reached;
  }

  async open(prefix: ByteString, { withPrevious = true } = {}): Promise<void> {
    // Only the previous value has the lease of a deleted key.
    const request = {
      ...keysUnder(prefix),
      start_revision: this.#reached + 1,
      prev_kv: withPrevious,
    };
    this.#stream = await this.#client.watchBytes(request, MAX_MESSAGE_BYTES, {
      onMessage: bytes => {
        try {
          if (this.#end === undefined) this.#receive(bytes);
        } catch (error) {
          this.#end = { error };
        }
      },
      onEnd: error => {
        if (isResponseTooLarge(error)) this.#skipTo(this.#reached + MAX_MESSAGE_REVISIONS);
        this.#end ??= { error: error ?? new SyncerError('SOURCE_UNREACHABLE', 'the watch ended') };
      },
    });
  }

  /** Removes the changes up to a revision from the buffer, and returns them. */
  take(revision: number): readonly Change[] {
    const taken = this.#responses.flatMap(({ changes }) =>
      changes.splice(0, changes.findLastIndex(change => change.revision <= revision) + 1),
    );
    const wasFull = this.#isFull;
    this.#responses = this.#responses.filter(({ changes }) => changes.length > 0);
    this.#bufferedBytes = this.#responses.reduce((sum, { bytes }) => sum + bytes, 0);
    if (wasFull) this.#activity.atMs = performance.now();
    if (wasFull && !this.#isFull) this.#stream?.resume();
    return taken;
  }

  /**
   * Helps the watch to reach the old source's current revision. Returns the revisions that it cannot
   * deliver, if any, and throws if it has failed.
   */
  advance(revision: number): RevisionRange | undefined {
    if (this.#end !== undefined) {
      if ('error' in this.#end) throw this.#end.error;
      return this.#end.gap;
    }
    const receivedBytes = this.#stream?.receivedBytes ?? 0;
    if (this.#reached >= revision || this.#isFull || receivedBytes > this.#activity.receivedBytes)
      this.#activity = { receivedBytes, atMs: performance.now() };
    const quietMs = performance.now() - this.#activity.atMs;
    if (quietMs >= STALLED_MS) {
      const text = `the watch has delivered nothing for ${STALLED_MS / 1_000} s`;
      // This status also replaces the connection.
      this.#stream?.cancel(grpcStatus.DEADLINE_EXCEEDED, text);
      throw new SyncerError('SOURCE_UNREACHABLE', text);
    }
    if (quietMs >= QUIET_MS[this.#stage]) this.#stream?.requestProgress();
    return undefined;
  }

  [Symbol.dispose](): void {
    this.#stream?.cancel(grpcStatus.CANCELLED, 'the watch is no longer needed');
  }

  get #isFull(): boolean {
    return this.#bufferedBytes >= MAX_BUFFERED_BYTES;
  }

  #receive(bytes: Uint8Array): void {
    const response = pb.WatchResponse.decode(bytes);
    const compacted = toNumber(response.compact_revision);
    if (compacted > 0) this.#skipTo(compacted);
    else if (response.canceled) {
      // The member may have forgotten the token.
      this.#client.dropToken();
      throw new SyncerError('SOURCE_REFUSED', `the watch was cancelled: ${response.cancel_reason}`);
    } else if (response.events.length > 0) {
      this.#buffer(response.events.map(changeOf), bytes.length);
    } else if (!response.created) {
      this.#reached = Math.max(this.#reached, toNumber(response.header?.revision));
      this.#stage = 'caughtUp';
    }
  }

  #buffer(changes: Change[], bytes: number): void {
    const overtaken = changes.find(({ revision }) => revision <= this.#reached);
    if (overtaken !== undefined) {
      this.#end = { gap: { from: overtaken.revision, to: this.#reached } };
      return;
    }
    const revisions = new Set(changes.map(({ revision }) => revision));
    this.#stage = revisions.size < MAX_MESSAGE_REVISIONS ? 'caughtUp' : 'catchingUp';
    this.#responses.push({ changes, bytes });
    this.#bufferedBytes += bytes;
    this.#reached = changes.at(-1)?.revision ?? this.#reached;
    if (this.#isFull) this.#stream?.pause();
  }

  #skipTo(revision: number): void {
    this.#end ??= { gap: { from: this.#reached + 1, to: revision } };
  }
}

function changeOf({ type, kv, prev_kv }: pb.Event.$Properties): Change {
  const isDeletion = type === pb.Event.EventType.DELETE;
  const leased = isDeletion ? prev_kv : kv;
  return {
    revision: toNumber(kv?.mod_revision),
    key: toByteString(kv?.key ?? EMPTY_BYTES),
    value: isDeletion ? undefined : (kv?.value ?? EMPTY_BYTES),
    lease: leased ? toBigInt(leased.lease) : undefined,
  };
}
