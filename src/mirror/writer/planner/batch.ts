import type { ByteString } from '../../../base/model/bytes.ts';
import type { Position, SourceEntry } from '../../../base/model/position.ts';
import { hasContents } from '../../../checkpoint/known-entry.ts';
import type { TxnLimits } from '../../../config/txn-limits.ts';
import type { AuthEffect, EntryEffects } from '../types.ts';
import { deleteOf, fitsRequest, type KeyOp, mergeOps, opBytes } from './key-op.ts';

/*
 * Groups queued source entries into destination transactions, without any I/O. Writes to the same
 * key within a batch are merged, because etcd refuses a transaction that puts a key twice.
 */

/** A batch may exceed its target size if it has merged at least this many writes per operation. */
const MIN_MERGED_RATIO = 0.05;

/** The effects of consecutive entries, written in one destination transaction. */
export interface Batch {
  /** Position of the last entry. */
  readonly position: Position;
  /** The last entry that has contents, as it appears in the source's log. */
  readonly last: SourceEntry | undefined;
  /** Source revision after the last entry. */
  readonly revision: number;
  readonly entries: number;
  /** One operation per key, in no particular order. */
  readonly ops: ReadonlyMap<ByteString, KeyOp>;
  readonly opBytes: number;
  /** Leases to grant before the transaction, with their source TTLs in seconds. */
  readonly grants: ReadonlyMap<bigint, number>;
  /** Leases to revoke after the transaction. */
  readonly revokes: ReadonlySet<bigint>;
  /**
   * Leases that are both granted and revoked within this batch. This batch never creates them, but
   * a crashed process that grouped the entries differently may have.
   */
  readonly transient: ReadonlySet<bigint>;
  /** Auth changes to make before the transaction. An entry with one gets a batch of its own. */
  readonly auth: readonly AuthEffect[];
  /** Highest source revision that was compacted. */
  readonly compactRevision: number | undefined;
}

/**
 * An entry that does not fit into a transaction, and the batch that it would form without limits.
 */
export interface OversizeEntry {
  readonly entry: EntryEffects;
  readonly batch: Batch;
}

/** The next thing to send: a batch, or one entry that is too large for a transaction. */
export type Planned = { readonly batch: Batch } | { readonly oversize: OversizeEntry };

/** Returns true when the batch changes keys, leases, users or roles at the destination. */
export function hasEffects(batch: Batch): boolean {
  return (
    batch.ops.size > 0 || batch.grants.size > 0 || batch.revokes.size > 0 || batch.auth.length > 0
  );
}

/**
 * Returns true if the batch may be sent before earlier ones are confirmed: it only writes keys, and
 * needs no lease or auth request.
 */
export function isKeysOnly(batch: Batch): boolean {
  const { ops, grants, revokes, transient, auth } = batch;
  return ops.size > 0 && grants.size + revokes.size + transient.size + auth.length === 0;
}

/**
 * Takes as many entries from `queue`, starting at `from`, as fit into one transaction. Entries are
 * never split here: one that is too large on its own is returned as `oversize`, once it is first in
 * line.
 */
export function planBatch(
  queue: readonly EntryEffects[],
  limits: TxnLimits,
  from = 0,
): Planned | undefined {
  const builder = new BatchBuilder();
  for (let at = from; at < queue.length; at += 1) {
    const entry = queue[at] as EntryEffects;
    if (builder.entries > 0 && (builder.isClosed || builder.mustPrecede(entry))) break;
    const entriesBefore = builder.entries;
    if (entriesBefore > 0 && builder.wouldExceed(entry, limits)) break;
    builder.add(entry);
    if (entriesBefore === 0 && builder.exceedsRequest(limits))
      return { oversize: { entry, batch: builder.build() } };
    if (builder.isFull(limits)) break;
  }
  return builder.entries === 0 ? undefined : { batch: builder.build() };
}

class BatchBuilder {
  readonly ops = new Map<ByteString, KeyOp>();
  readonly #grants = new Map<bigint, number>();
  readonly #revokes = new Set<bigint>();
  readonly #transient = new Set<bigint>();
  #auth: AuthEffect[] = [];
  #opBytes = 0;
  #mergedWrites = 0;
  #compactRevision: number | undefined;
  #last: EntryEffects | undefined;
  #lastWithContents: SourceEntry | undefined;
  entries = 0;

  /** After an auth change nothing else may join the batch. */
  get isClosed(): boolean {
    return this.#auth.length > 0;
  }

  /**
   * True if the batch so far must be committed before `entry` is applied. Auth changes and grants
   * are sent before a batch's transaction, and revokes after it, so joining would reorder them.
   */
  mustPrecede({ effects }: EntryEffects): boolean {
    return effects.some(
      effect =>
        (effect.kind === 'auth' &&
          (this.ops.size > 0 || this.#grants.size > 0 || this.#revokes.size > 0)) ||
        (effect.kind === 'lease-grant' && this.#revokes.has(effect.id)),
    );
  }

  /** A conservative estimate: operations that overwrite each other are all counted. */
  wouldExceed({ effects }: EntryEffects, limits: TxnLimits): boolean {
    let bytes = this.#opBytes;
    let ops = this.ops.size;
    const maxBytes = this.#maxBytes(limits);
    for (const effect of effects) {
      if (effect.kind === 'put') bytes += opBytes(effect.key, effect);
      else if (effect.kind === 'delete')
        bytes += opBytes(effect.key, deleteOf(effect.expectedLease));
      // A bulk delete is not measured, and starts a new batch.
      else if (effect.kind === 'delete-keys') return true;
      else continue;
      ops += 1;
      if (bytes > maxBytes || ops > limits.batchOps) return true;
    }
    return false;
  }

  exceedsRequest(limits: TxnLimits): boolean {
    return !fitsRequest(this.ops.size, this.#opBytes, limits);
  }

  isFull(limits: TxnLimits): boolean {
    return this.ops.size >= limits.batchOps || this.#opBytes >= this.#maxBytes(limits);
  }

  #maxBytes({ batchBytes, mergedBatchBytes }: TxnLimits): number {
    return this.#mergedWrites > MIN_MERGED_RATIO * this.ops.size ? mergedBatchBytes : batchBytes;
  }

  add(entry: EntryEffects): void {
    for (const effect of entry.effects) {
      switch (effect.kind) {
        case 'put':
          this.#set(effect.key, effect);
          break;
        case 'delete':
          this.#set(effect.key, deleteOf(effect.expectedLease));
          break;
        case 'delete-keys':
          for (const key of effect.keys) this.#set(key, deleteOf(effect.expectedLease));
          break;
        case 'lease-grant':
          this.#grants.set(effect.id, effect.ttl);
          this.#transient.delete(effect.id);
          break;
        case 'lease-revoke':
          // Granted and revoked within one batch, so the destination never needs it.
          if (this.#grants.delete(effect.id)) this.#transient.add(effect.id);
          else this.#revokes.add(effect.id);
          break;
        case 'compact':
          this.#compactRevision = effect.revision;
          break;
        case 'auth':
          this.#auth.push(effect);
          break;
      }
    }
    this.#last = entry;
    if (entry.entry && hasContents(entry.entry)) this.#lastWithContents = entry.entry;
    this.entries += 1;
  }

  build(): Batch {
    const last = this.#last as EntryEffects;
    return {
      position: last.position,
      last: this.#lastWithContents,
      revision: last.revision,
      entries: this.entries,
      ops: this.ops,
      opBytes: this.#opBytes,
      grants: this.#grants,
      revokes: this.#revokes,
      transient: this.#transient,
      auth: this.#auth,
      compactRevision: this.#compactRevision,
    };
  }

  #set(key: ByteString, op: KeyOp): void {
    const before = this.ops.get(key);
    const merged = before === undefined ? op : mergeOps(before, op);
    if (before !== undefined) {
      this.#opBytes -= opBytes(key, before);
      this.#mergedWrites += 1;
    }
    this.ops.set(key, merged);
    this.#opBytes += opBytes(key, merged);
  }
}
