import { useOf } from '../../client-apps/survey/leased-keys.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { DatabaseSize } from '../../download/database-sizes.ts';
import { transferSizeLimit } from '../../download/transfer-limit.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { writeModCompare, writeTouchOp } from '../../etcd/wire/txn-encode.ts';

/** The rewritten values count against the primary's quota until its next compaction. */
const MAX_REWRITTEN_BYTES = 64 * 1024 ** 2;
/** What a revision takes besides its key and value. */
const REVISION_BYTES = 100;
/** Pages are not filled completely, and the snapshot that seeds the old source needs room too. */
const SHARE_OF_ROOM = 0.25;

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

  spend(key: ByteString, { value }: pb.IKeyValue): void {
    this.#bytes -= REVISION_BYTES + key.length + (value?.length ?? 0);
  }
}

export interface RewriteOptions {
  readonly client: Pick<EtcdClient, 'range'>;
  readonly writer: ClusterWriter;
  /** Every watcher has had an event for a key that was written after this revision. */
  readonly upTo: number;
  readonly budget: Budget;
  /** A key that must still have this mod revision. */
  readonly guard?: { readonly key: ByteString; readonly revision: number };
}

/**
 * - `newer`: the key was written after `upTo`.
 * - `withheld`: it names a leader, or does not fit the budget.
 * - `overtaken`: it or the guard changed after it was read.
 */
export type Rewrite =
  | { readonly kind: 'rewritten'; readonly revision: number; readonly previous: number }
  | { readonly kind: 'newer'; readonly found: pb.IKeyValue }
  | { readonly kind: 'absent' | 'withheld' | 'overtaken' };

/**
 * Sends a key's watchers its present value, by giving it a new revision. The put carries neither value
 * nor lease, so it can neither undo a client's write nor create the key. Afterwards the key is `newer`,
 * so no process rewrites it again.
 */
export async function rewriteKey(key: ByteString, options: RewriteOptions): Promise<Rewrite> {
  const { client, writer, upTo, budget, guard } = options;
  const [found] = (await client.range({ key: fromByteString(key) })).kvs;
  if (found === undefined) return { kind: 'absent' };
  if (toNumber(found.mod_revision) > upTo) return { kind: 'newer', found };
  // Its holder may prove its claim by the mod revision. etcd's own locks use the create revision.
  if (useOf({ key, lease: toBigInt(found.lease) }) === 'leaders') return { kind: 'withheld' };
  budget.spend(key, found);
  if (budget.isExceeded) return { kind: 'withheld' };
  const txn = new Writer();
  if (guard !== undefined) writeModCompare(txn, guard.key, guard.revision);
  writeModCompare(txn, key, toNumber(found.mod_revision));
  writeTouchOp(txn, key);
  const { succeeded, header } = await writer.txn(txn.finish());
  return succeeded
    ? {
        kind: 'rewritten',
        revision: toNumber(header?.revision),
        previous: toNumber(found.mod_revision),
      }
    : { kind: 'overtaken' };
}
