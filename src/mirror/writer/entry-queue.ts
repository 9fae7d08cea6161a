import { SyncerError } from '../../base/errors/errors.ts';
import { authBytes } from '../../base/model/auth.ts';
import type { Position } from '../../base/model/position.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import type { EntryEffects } from './types.ts';

/** A little over two batches. Further entries wait in the log on disk, where they use no memory. */
const MAX_WAITING_ENTRIES = 4_500;
const MAX_BYTES = 16 * 1024 * 1024;

/**
 * The writer's queue of entries that the destination has not confirmed yet, in order: first those
 * in flight, then those waiting to be sent. Its size limits apply backpressure to the apply loop.
 */
export class EntryQueue {
  readonly #entries: EntryEffects[] = [];
  readonly #roomWaiters: (() => void)[] = [];
  #bytes = 0;
  #sent = 0;
  #waitingBytes = 0;

  get entries(): readonly EntryEffects[] {
    return this.#entries;
  }

  /** Number of entries at the head of the queue that are in flight. */
  get sent(): number {
    return this.#sent;
  }

  get waiting(): number {
    return this.#entries.length - this.#sent;
  }

  /** True if enough entries are waiting for a batch of full size, unless they overwrite each other. */
  fillsBatch({ batchOps, mergedBatchBytes }: TxnLimits): boolean {
    const fullBytes = Math.min(mergedBatchBytes, MAX_BYTES / 2);
    return this.waiting >= batchOps || this.#waitingBytes >= fullBytes;
  }

  push(entry: EntryEffects): void {
    const bytes = effectBytes(entry);
    this.#entries.push(entry);
    this.#bytes += bytes;
    this.#waitingBytes += bytes;
  }

  /** Marks the next `count` entries as in flight. Each must be confirmed later. */
  markSent(count: number): void {
    this.#waitingBytes -= totalBytes(this.#entries.slice(this.#sent, this.#sent + count));
    this.#sent += count;
    this.#wakeRoomWaiters();
  }

  /** Marks all unconfirmed entries as waiting again. No batch may be in flight. */
  requeue(): void {
    this.#sent = 0;
    this.#waitingBytes = this.#bytes;
  }

  /**
   * Removes the first `count` entries in flight, which are confirmed. The last of them must be at
   * `position`.
   */
  confirm(count: number, position: Position): void {
    const last = this.#entries[count - 1]?.position.index;
    if (last !== position.index) {
      const text = `entry ${position.index} was confirmed, but the queue expected entry ${last}`;
      throw new SyncerError('INTERNAL', text);
    }
    this.#bytes -= totalBytes(this.#entries.splice(0, count));
    this.#sent -= count;
    this.#wakeRoomWaiters();
  }

  /**
   * Resolves when the queue has room. Rejects if the signal is aborted; call `onStopped` after
   * aborting it.
   */
  async waitForRoom(signal: AbortSignal): Promise<void> {
    while (this.waiting >= MAX_WAITING_ENTRIES || this.#bytes >= MAX_BYTES) {
      signal.throwIfAborted();
      await new Promise<void>(resolve => this.#roomWaiters.push(resolve));
    }
  }

  onStopped(): void {
    this.#wakeRoomWaiters();
  }

  /** TTL in seconds of a lease whose grant is in this queue. */
  leaseTtl(id: bigint): number | undefined {
    for (const { effects } of this.#entries) {
      for (const effect of effects) {
        if (effect.kind === 'lease-grant' && effect.id === id) return effect.ttl;
      }
    }
    return undefined;
  }

  #wakeRoomWaiters(): void {
    for (const resolve of this.#roomWaiters.splice(0)) resolve();
  }
}

function totalBytes(entries: readonly EntryEffects[]): number {
  return entries.reduce((sum, entry) => sum + effectBytes(entry), 0);
}

function effectBytes({ effects }: EntryEffects): number {
  let bytes = 64;
  for (const effect of effects) {
    bytes += 64;
    if (effect.kind === 'put') bytes += effect.key.length + effect.value.length;
    else if (effect.kind === 'delete') bytes += effect.key.length;
    else if (effect.kind === 'delete-keys') for (const key of effect.keys) bytes += key.length;
    else if (effect.kind === 'auth' && effect.after !== undefined) {
      bytes += authBytes(effect.after);
    }
  }
  return bytes;
}
