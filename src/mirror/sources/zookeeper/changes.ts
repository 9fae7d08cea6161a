import type { Applied, Change, StateReader } from '../../../base/model/changes.ts';
import { successor } from '../../../base/model/ranges.ts';
import { WriteTxn } from '../../../base/model/write-txn.ts';
import type { NodeBatch } from './history.ts';
import {
  ASSUMED_TIMEOUT_MS,
  isEmptyRoot,
  isSystem,
  keyOf,
  leaseOf,
  leaseTtlOf,
  REVISION,
} from './keys.ts';
import { isTtl, type Operation, type Transaction } from './transaction.ts';

/**
 * Maps a transaction to etcd changes. A path becomes a key, and a session becomes the lease of its
 * ephemeral nodes. Container, TTL and sequential nodes are ordinary keys, since the servers delete
 * them with ordinary transactions. A key stores the zxid that wrote it in place of a revision.
 *
 * @param before the state before the transaction
 */
export function changesOf(transaction: Transaction, before: StateReader): Applied {
  const { zxid, session, opens: newSessionTimeoutMs, closes } = transaction;
  const id = leaseOf(session);
  if (newSessionTimeoutMs !== undefined) {
    const isNew = before.getLease(id) === undefined;
    return applied(
      isNew ? [{ kind: 'lease-grant', id, ttl: leaseTtlOf(newSessionTimeoutMs) }] : [],
    );
  }
  const keys = new WriteTxn(before, zxid);
  if (closes === undefined) {
    for (const operation of transaction.operations) applyOperation(keys, operation);
    return applied(finishTxn(keys));
  }
  keys.deleteLeased(id);
  if (before.getLease(id) === undefined) {
    // Nodes that outlived their session have no lease, so only the transaction's path list covers
    // them.
    for (const path of closes.paths ?? []) applyOperation(keys, { kind: 'delete', path });
    return applied(finishTxn(keys));
  }
  return applied([...finishTxn(keys), { kind: 'lease-revoke', id }]);
}

/**
 * Maps a client's batch of changed nodes to etcd changes. A client cannot see sessions, only the
 * owners of nodes, so a lease is granted with its first key and revoked with its last.
 */
export function changesOfBatch({ zxid, nodes }: NodeBatch, before: StateReader): Applied {
  const keys = new WriteTxn(before, zxid);
  const [newOwners, previousOwners] = [new Set<bigint>(), new Set<bigint>()];
  for (const [key, node] of nodes) {
    const previous = before.getKeyHead(key);
    previousOwners.add(previous?.lease ?? 0n);
    if (node === undefined || isEmptyRoot(key, node.data)) {
      keys.deleteRange(key, successor(key));
      continue;
    }
    const lease = leaseOf(node.owner);
    newOwners.add(lease);
    if (previous?.modRevision !== node.modified) keys.put(key, node.data, lease, node.modified);
  }
  const isKnown = (id: bigint): boolean => before.getLease(id) !== undefined;
  const keepsKeys = (id: bigint): boolean => {
    for (const key of before.scanAttachments(id)) if (!nodes.has(key)) return true;
    return newOwners.has(id);
  };
  const ttl = leaseTtlOf(ASSUMED_TIMEOUT_MS);
  const granted = [...newOwners].filter(id => id !== 0n && !isKnown(id));
  const revoked = [...previousOwners].filter(id => isKnown(id) && !keepsKeys(id));
  return applied([
    ...granted.map(id => ({ kind: 'lease-grant', id, ttl }) as const),
    ...finishTxn(keys),
    ...revoked.map(id => ({ kind: 'lease-revoke', id }) as const),
  ]);
}

/**
 * Finishes the transaction and returns its changes. WriteTxn ends them with a new etcd revision,
 * which is replaced here, because a ZooKeeper source always reports the same REVISION.
 */
function finishTxn(keys: WriteTxn): Change[] {
  const changes = keys.finish();
  if (changes.length > 0) changes[changes.length - 1] = { kind: 'revision', revision: REVISION };
  return changes;
}

function applyOperation(keys: WriteTxn, operation: Operation): void {
  const key = keyOf(operation.path);
  if (isSystem(key) || operation.kind === 'acl') return;
  if (operation.kind === 'delete' || isEmptyRoot(key, operation.data))
    keys.deleteRange(key, successor(key));
  else if (operation.kind === 'set') keys.put(key, operation.data, keys.get(key)?.lease ?? 0n);
  // The local record keeps the session even if it has ended, to mark the key as ephemeral. The key
  // is then written to the destination without a lease.
  else keys.put(key, operation.data, leaseOfOwner(operation.owner, keys.state));
}

/**
 * The owner of a TTL node is not a session, unless server 255 has opened a session with the same
 * ID.
 */
function leaseOfOwner(owner: bigint, state: StateReader): bigint {
  const lease = leaseOf(owner);
  return isTtl(owner) && state.getLease(lease) === undefined ? 0n : lease;
}

function applied(changes: readonly Change[]): Applied {
  return { outcome: { kind: changes.length === 0 ? 'none' : 'applied' }, changes };
}
