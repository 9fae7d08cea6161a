import { SyncerError } from '../base/errors/errors.ts';
import { EMPTY_BYTES } from '../base/model/bytes.ts';
import type { Change, StateReader } from '../base/model/changes.ts';
import { attachedLease } from '../base/model/live-keys.ts';
import { requestRange } from '../base/model/ranges.ts';
import { putRecord, WriteTxn } from '../base/model/write-txn.ts';
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../etcd/wire/walk-txn.ts';
import { comparesHold } from './compare.ts';
import { Refusal } from './refusal.ts';

/** Applies a Put outside a transaction (applierV3backend.Put). Throws Refusal or POISON_TXN. */
export function applyPut(request: PutRequest, state: StateReader): Change[] {
  const { key } = request;
  checkPut(request, state);
  const before = state.getKeyHead(key);
  const revision = state.revision + 1;
  const lease = request.ignoreLease ? (before?.lease ?? 0n) : request.lease;
  if (lease !== request.lease) checkKeptLease(lease, state);
  const value = request.ignoreValue ? (state.getKey(key)?.value ?? EMPTY_BYTES) : request.value;
  const record = putRecord(before, revision, lease, value);
  const previousLease = attachedLease(state, key, before);
  return [
    { kind: 'put', key, record, previousLease },
    { kind: 'revision', revision },
  ];
}

/** Applies a DeleteRange outside a transaction. */
export function applyDeleteRange(request: DeleteRangeRequest, state: StateReader): Change[] {
  const txn = new WriteTxn(state);
  deleteRange(request, txn);
  return txn.finish();
}

/**
 * Applies a transaction (apply Txn). First all compares are evaluated, including nested ones, and
 * then the operations on the chosen path are checked, both against the state before the
 * transaction. Then the writes run in order, each seeing the previous ones.
 *
 * Throws Refusal if a check fails, or POISON_TXN if the transaction crashes every member.
 */
export function applyTxn(request: TxnRequest, state: StateReader): Change[] {
  const path = takenPath(request, state);
  for (const op of path) checkOp(op, state);
  const txn = new WriteTxn(state);
  for (const op of path) {
    if (op.kind === 'put') putInTxn(op, txn);
    else if (op.kind === 'delete-range') deleteRange(op, txn);
  }
  return txn.finish();
}

type PathOp = PutRequest | DeleteRangeRequest | RangeRequest;

/**
 * Returns the operations to execute, depth first. Nested compares never see earlier writes in the
 * transaction (compareToPath).
 */
function takenPath(request: TxnRequest, state: StateReader): PathOp[] {
  const path: PathOp[] = [];
  const takenBranch = (txn: TxnRequest): readonly RequestOp[] =>
    comparesHold(txn, state) ? txn.success : txn.failure;
  walkTxn(request, takenBranch, op => {
    if (op.kind !== 'none') path.push(op);
  });
  return path;
}

function checkOp(op: PathOp, state: StateReader): void {
  if (op.kind === 'put') checkPut(op, state);
  else if (op.kind === 'range') checkRange(op, state);
}

/** Checks that the key and lease that a put relies on exist (checkRequestPut, checkLease). */
function checkPut(request: PutRequest, state: StateReader): void {
  if ((request.ignoreValue || request.ignoreLease) && state.getKeyHead(request.key) === undefined) {
    throw new Refusal('key not found');
  }
  if (request.lease !== 0n && state.getLease(request.lease) === undefined) {
    throw new Refusal('requested lease not found');
  }
}

/** Checks that a range's revision is readable (etcd's checkRange). */
function checkRange(request: RangeRequest, state: StateReader): void {
  if (request.revision === 0n) return;
  if (request.revision > BigInt(state.revision))
    throw new Refusal('required revision is a future revision');
  if (request.revision < BigInt(state.compactRevision)) {
    throw new Refusal('required revision has been compacted');
  }
}

function putInTxn(request: PutRequest, txn: WriteTxn): void {
  const before = request.ignoreValue || request.ignoreLease ? txn.get(request.key) : undefined;
  if ((request.ignoreValue || request.ignoreLease) && before === undefined) {
    throw new SyncerError(
      'POISON_TXN',
      'a transaction deletes a key and then puts it with ignore_value or ignore_lease',
    );
  }
  const value = request.ignoreValue ? (before?.value ?? EMPTY_BYTES) : request.value;
  const lease = request.ignoreLease ? (before?.lease ?? 0n) : request.lease;
  if (lease !== request.lease) checkKeptLease(lease, txn.state);
  txn.put(request.key, value, lease);
}

/**
 * A key can refer to a lease that no longer exists. No check rejects a put that keeps it with
 * ignore_lease, and the member then panics when the lessor fails to attach the key
 * (storeTxnWrite.put: "unexpected error from lease Attach").
 */
function checkKeptLease(lease: bigint, state: StateReader): void {
  if (lease === 0n || state.getLease(lease) !== undefined) return;
  throw new SyncerError(
    'POISON_TXN',
    'a put with ignore_lease keeps a lease that no longer exists',
  );
}

function deleteRange(request: DeleteRangeRequest, txn: WriteTxn): void {
  const range = requestRange(request.key, request.rangeEnd);
  if (range !== undefined) txn.deleteRange(range.start, range.end);
}

/**
 * Returns the transaction without its top-level ranges, which is how members other than the
 * proposer apply it up to 3.6 (removeNeedlessRangeReqs).
 */
export function withoutTopLevelRanges(request: TxnRequest): TxnRequest {
  const isRange = (op: RequestOp): boolean => op.kind === 'range';
  if (!request.success.some(isRange) && !request.failure.some(isRange)) return request;
  return {
    ...request,
    success: request.success.filter(op => !isRange(op)),
    failure: request.failure.filter(op => !isRange(op)),
  };
}

/**
 * True if a transaction counts against the quota, because either branch has a put (costTxnReq).
 * Nested puts count only in recent patch releases.
 */
export function costsQuota(request: TxnRequest, countsNested: boolean): boolean {
  let hasPut = false;
  walkTxn(
    request,
    txn => (txn === request || countsNested ? bothBranches(txn) : []),
    op => {
      hasPut ||= op.kind === 'put';
    },
  );
  return hasPut;
}

/**
 * Applies a compaction (mvcc store.updateCompactRev). The compact revision starts at -1, so a
 * compaction at 0 succeeds once. Throws Refusal.
 */
export function applyCompaction(revision: bigint, state: StateReader): Change[] {
  if (revision <= BigInt(state.compactRevision)) {
    throw new Refusal('required revision has been compacted');
  }
  if (revision > BigInt(state.revision))
    throw new Refusal('required revision is a future revision');
  return [{ kind: 'compact', revision: Number(revision) }];
}
