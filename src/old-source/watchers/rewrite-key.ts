import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { type LeasedKey, mayBeExclusive, useOf } from '../../client-apps/survey/leased-keys.ts';
import type { DatabaseSize } from '../../download/database-sizes.ts';
import { transferSizeLimit } from '../../download/transfer-limit.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import { isRequestTooLarge } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeModCompare, writeTouchOp } from '../../etcd/wire/txn-encode.ts';
import { type KeyReader, readVersions } from '../conflicts/primary.ts';
import type { Version } from '../conflicts/verdict.ts';

/** The rewritten values count against the primary's quota until its next compaction. */
const MAX_REWRITTEN_BYTES = 64 * 1024 ** 2;
/** What a revision takes besides its key and value. */
const REVISION_BYTES = 100;
/** Pages are not filled completely, and the snapshot that seeds the old source needs room too. */
const SHARE_OF_ROOM = 0.25;
/**
 * Limits the events of keys that share a revision. etcd sends a watcher that is behind 1,000 revisions
 * in one message, possibly with the previous values, and many gRPC clients accept only 4 MiB.
 */
const MAX_SHARED_BYTES = 2_048;
/** What a watch event takes besides its key and value. */
const EVENT_BYTES = 48;
const WRITES_IN_FLIGHT = 32;

export type MemberSize = Pick<DatabaseSize, 'bytes' | 'quotaBytes'>;

/** Limits what the rewrites add to the primary's database. */
export class Budget {
  #bytes: number;

  /** @param sizes of the members that respond. Without any, nothing fits. */
  constructor(sizes: readonly MemberSize[]) {
    const rooms = sizes.map(
      size => SHARE_OF_ROOM * Math.max(0, transferSizeLimit(size) - size.bytes),
    );
    this.#bytes = rooms.length === 0 ? 0 : Math.min(MAX_REWRITTEN_BYTES, ...rooms);
  }

  get isExceeded(): boolean {
    return this.#bytes < 0;
  }

  spend(write: Write): void {
    this.#bytes -= REVISION_BYTES + bytesOf(write);
  }

  refund(write: Write): void {
    this.#bytes += REVISION_BYTES + bytesOf(write);
  }
}

export interface RewriteOptions extends KeyReader {
  readonly writer: ClusterWriter;
  /** Every watcher has had an event for a key that was written after this revision. */
  readonly upTo: number;
  readonly budget: Budget;
  /** A key that must still have this mod revision. */
  readonly guard?: { readonly key: ByteString; readonly revision: number };
  /** Keys share a new revision only if this gives the same result for their mod revisions. */
  readonly classOf?: (modRevision: number) => unknown;
}

/**
 * - `newer`: the key was written after `upTo`.
 * - `withheld`: it names a leader, or does not fit the budget.
 * - `overtaken`: the guard, or a key of its transaction, changed after it was read. Try it again.
 */
export type Rewrite =
  | { readonly kind: 'rewritten'; readonly revision: number; readonly previous: number }
  | { readonly kind: 'newer'; readonly found: Version }
  | { readonly kind: 'absent' | 'withheld' | 'overtaken' };

type Rewrites = Map<ByteString, Rewrite>;

interface Write {
  readonly key: ByteString;
  readonly found: Version;
}

/**
 * Sends the keys' watchers their present values, by giving the keys new revisions. A put carries neither
 * value nor lease, so it can neither undo a client's write nor create the key. Afterwards the key is
 * `newer`, so no process rewrites it again.
 *
 * @param keys must be distinct
 * @param results gets each key's outcome as soon as it is known, so also if another key fails
 */
export async function rewriteKeys(
  keys: readonly ByteString[],
  options: RewriteOptions,
  results: Rewrites = new Map(),
): Promise<Rewrites> {
  const { upTo, budget, classOf } = options;
  const writes: Write[] = [];
  await readVersions(options, keys, (key, found) => {
    if (found === undefined) results.set(key, { kind: 'absent' });
    else if (found.modRevision > upTo) results.set(key, { kind: 'newer', found });
    else if (namesLeader({ key, lease: found.lease })) results.set(key, { kind: 'withheld' });
    else {
      budget.spend({ key, found });
      if (budget.isExceeded) results.set(key, { kind: 'withheld' });
      else writes.push({ key, found });
    }
  });
  const classes = Map.groupBy(writes, ({ found }) => classOf?.(found.modRevision));
  const txns = [...classes.values()].flatMap(inTransactions);
  await inParallel(txns, WRITES_IN_FLIGHT, txn => send(txn, options, results));
  return results;
}

/** Its holder may prove its claim by the mod revision. etcd's own locks use the create revision. */
function namesLeader(key: LeasedKey): boolean {
  return mayBeExclusive(key) && useOf(key) === 'leaders';
}

function inTransactions(writes: readonly Write[]): Write[][] {
  const txns: Write[][] = [];
  let room = 0;
  for (const write of writes) {
    const bytes = EVENT_BYTES + bytesOf(write);
    if (bytes > room) {
      txns.push([]);
      room = MAX_SHARED_BYTES;
    }
    txns.at(-1)?.push(write);
    room -= bytes;
  }
  return txns;
}

async function send(
  writes: readonly Write[],
  options: RewriteOptions,
  results: Rewrites,
): Promise<void> {
  const { writer, budget, guard, signal } = options;
  signal.throwIfAborted();
  const txn = new Writer();
  if (guard !== undefined) writeModCompare(txn, guard.key, guard.revision);
  for (const { key, found } of writes) writeModCompare(txn, key, found.modRevision);
  for (const { key } of writes) writeTouchOp(txn, key);
  try {
    const { succeeded, header } = await writer.txn(txn.finish());
    const revision = toNumber(header?.revision);
    for (const write of writes) {
      if (!succeeded) budget.refund(write);
      const previous = write.found.modRevision;
      results.set(
        write.key,
        succeeded ? { kind: 'rewritten', revision, previous } : { kind: 'overtaken' },
      );
    }
  } catch (error) {
    if (writes.length === 1 || !isRequestTooLarge(error)) throw error;
    await send(writes.slice(0, writes.length >> 1), options, results);
    await send(writes.slice(writes.length >> 1), options, results);
  }
}

function bytesOf({ key, found }: Write): number {
  return key.length + found.length;
}
