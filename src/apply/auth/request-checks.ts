import type { ByteString } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import { type KindWith, kindsWith } from '../../etcd/wire/request-traits.ts';
import type { PutRequest, Request, RequestOp, TxnRequest } from '../../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../../etcd/wire/walk-txn.ts';
import type { Semantics } from '../types.ts';
import { type Caller, callerIsAdmin, checkAccess } from './permissions.ts';

/*
 * Decides which permissions each kind of request needs, as etcd's auth applier does, so that a
 * committed request that the source denied is not replicated. `Semantics` selects the checks of one
 * etcd release. A denial is thrown as a `Refusal`.
 */

const ADMIN_REQUESTS = kindsWith('admin');
const SINGLE_KEY = '' as ByteString;

/** True if the request requires the root role (needAdminPermission in apply_auth.go). */
export function needsAdmin(request: Request, semantics: Semantics): boolean {
  if (request.kind === 'auth-status') return semantics.authStatusNeedsAdmin;
  return ADMIN_REQUESTS.has(request.kind);
}

/** Runs the auth applier's permission checks (authApplierV3, apply_auth.go). Throws Refusal. */
export function checkRequest(
  request: Request,
  caller: Caller,
  state: StateReader,
  semantics: Semantics,
): void {
  const { auth } = state;
  if (!auth.enabled) return;
  switch (request.kind) {
    case 'put':
      checkPut(request, caller, state, semantics);
      return;
    case 'delete-range':
      checkAccess(auth, caller, request.key, request.rangeEnd, 'write', semantics);
      if (request.prevKv)
        checkAccess(auth, caller, request.key, request.rangeEnd, 'read', semantics);
      return;
    case 'txn':
      checkTxn(request, caller, state, semantics);
      return;
    case 'lease-revoke':
      checkLease(request.id, caller, state, semantics);
      return;
    case 'range':
    case 'compaction':
    case 'lease-grant':
    case 'lease-checkpoint':
    case 'alarm':
      return;
    default:
      request.kind satisfies KindWith<'admin' | 'query' | 'local'>;
  }
}

function checkPut(
  request: PutRequest,
  caller: Caller,
  state: StateReader,
  semantics: Semantics,
): void {
  checkAccess(state.auth, caller, request.key, SINGLE_KEY, 'write', semantics);
  checkLease(request.lease, caller, state, semantics);
  if (request.prevKv) checkAccess(state.auth, caller, request.key, SINGLE_KEY, 'read', semantics);
}

/**
 * Attaching a key to a lease, or revoking it, requires write access to all of the lease's keys
 * (checkLeasePuts).
 */
function checkLease(id: bigint, caller: Caller, state: StateReader, semantics: Semantics): void {
  if (id === 0n || state.getLease(id) === undefined) return;
  if (semantics.adminLeaseShortcut && callerIsAdmin(state.auth, caller)) return;
  for (const key of state.scanAttachments(id))
    checkAccess(state.auth, caller, key, SINGLE_KEY, 'write', semantics);
}

/** Checks both branches, regardless of which is taken (checkTxnAuth). */
function checkTxn(
  request: TxnRequest,
  caller: Caller,
  state: StateReader,
  semantics: Semantics,
): void {
  const enter = (txn: TxnRequest): readonly RequestOp[] => {
    if (txn !== request && !semantics.nestedTxnAuth) return [];
    for (const { key, rangeEnd } of txn.compare) {
      checkAccess(state.auth, caller, key, rangeEnd, 'read', semantics);
    }
    return bothBranches(txn);
  };
  walkTxn(request, enter, op => checkOp(op, caller, state, semantics));
}

function checkOp(
  op: Exclude<RequestOp, TxnRequest>,
  caller: Caller,
  state: StateReader,
  semantics: Semantics,
): void {
  const { auth } = state;
  switch (op.kind) {
    case 'range':
      checkAccess(auth, caller, op.key, op.rangeEnd, 'read', semantics);
      return;
    case 'delete-range':
      if (op.prevKv) checkAccess(auth, caller, op.key, op.rangeEnd, 'read', semantics);
      checkAccess(auth, caller, op.key, op.rangeEnd, 'write', semantics);
      return;
    case 'put':
      if (semantics.putInTxnAuth) checkPut(op, caller, state, semantics);
      else checkAccess(auth, caller, op.key, SINGLE_KEY, 'write', semantics);
      return;
    case 'none':
      return;
  }
}
