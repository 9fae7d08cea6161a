import { decodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { type Entry, EntryType } from '../../../src/etcd/wire/types.ts';
import type { AppliedState } from './applied-state.ts';
import { Access, ANONYMOUS } from './auth/access.ts';
import { type AuthStore, changeAuth, changesAuth } from './auth/store.ts';
import { asGrpcError, etcdError, type GrpcError } from './errors.ts';
import { changeMembership, withMember } from './membership.ts';
import { Transaction } from './store/transaction.ts';
import { type Alarm, AlarmAction, AlarmType } from './wire/admin.ts';
import type { RequestOp, ResponseOp } from './wire/kv.ts';
import type { Lease } from './wire/lease.ts';
import { RaftRequest } from './wire/raft-request.ts';

/** In seconds. The minimum is one and a half election timeouts, rounded up. */
const MIN_LEASE_TTL = 2;
const MAX_LEASE_TTL = 9_000_000_000;

/** The state after an entry, and the response to its request. */
interface Effect extends ResponseOp {
  readonly state: AppliedState;
  readonly alarms?: readonly Alarm[];
  /** Why the entry had no effect. */
  readonly error?: GrpcError;
}

export interface Outcome extends Effect {
  readonly index: number;
  readonly requestId: bigint;
  /** The request of a normal entry, unless it has failed. */
  readonly request?: RaftRequest;
}

type Field<Name extends keyof RaftRequest> = NonNullable<RaftRequest[Name]>;

/**
 * EtcdServer.apply. Throws for an entry at which etcd would panic. Every member runs the reads of a
 * transaction, as in 3.7. Up to 3.6, only the member with the waiting client does.
 */
export function applyEntry(state: AppliedState, { type, index, data }: Entry): Outcome {
  let requestId = 0n;
  try {
    if (data.length === 0) return { state, index, requestId };
    if (type === EntryType.ConfChange) {
      const change = decodeConfChange(data);
      requestId = change.id;
      const membership = changeMembership(state.membership, change);
      return { state: { ...state, membership }, index, requestId };
    }
    const request = RaftRequest.decode(data);
    requestId = request.header?.id ?? 0n;
    if (state.alarms.length > 0) checkAlarms(state, request);
    new Access(state, request.header ?? ANONYMOUS).requireEntry(request);
    return { ...applyRequest(state, request), index, requestId, request };
  } catch (error) {
    return { state, index, requestId, error: asGrpcError(error) };
  }
}

function applyRequest(state: AppliedState, request: RaftRequest): Effect {
  const { put, deleteRange, txn, compaction, leaseGrant, leaseRevoke, leaseCheckpoint } = request;
  if (put ?? deleteRange ?? txn) {
    const transaction = new Transaction(state.store, state.leases);
    return {
      put: put && transaction.put(put),
      deleteRange: deleteRange && transaction.deleteRange(deleteRange),
      txn: txn && transaction.txn(txn),
      state: { ...state, store: transaction.store },
    };
  }
  if (compaction) return { state: { ...state, store: state.store.compact(compaction.revision) } };
  if (leaseGrant) return { state: grantLease(state, leaseGrant) };
  if (leaseRevoke) return { state: revokeLease(state, leaseRevoke.id) };
  if (leaseCheckpoint) return { state: checkpointLeases(state, leaseCheckpoint) };
  if (request.alarm) return changeAlarms(state, request.alarm);
  if (request.memberAttributes) return { state: setAttributes(state, request.memberAttributes) };
  if (changesAuth(request)) return { state: { ...state, auth: changeAuth(state.auth, request) } };
  const { authenticate, authStatus, userGet, userList, roleGet, roleList } = request;
  if (authenticate) checkLogin(state.auth, authenticate);
  const readsAuth = authenticate ?? authStatus ?? userGet ?? userList ?? roleGet ?? roleList;
  if (readsAuth ?? request.clusterVersion) return { state };
  throw new Error('the request in an entry is not modelled');
}

/** applierV3Corrupt and applierV3Capped. */
function checkAlarms({ alarms }: AppliedState, request: RaftRequest): void {
  const { put, deleteRange, txn, compaction, leaseGrant, leaseRevoke } = request;
  const isRaised = (wanted: number): boolean => alarms.some(({ type }) => type === wanted);
  const changesData = put ?? deleteRange ?? txn ?? compaction ?? leaseGrant ?? leaseRevoke;
  if (changesData && isRaised(AlarmType.Corrupt)) throw etcdError('corrupt');
  if ((hasPut(request) || leaseGrant) && isRaised(AlarmType.NoSpace)) throw etcdError('noSpace');
}

function hasPut({ put, txn }: Pick<RequestOp, 'put' | 'txn'>): boolean {
  return put !== undefined || (txn !== undefined && [...txn.success, ...txn.failure].some(hasPut));
}

/** The member that has proposed the entry has checked the password. */
function checkLogin({ isEnabled, users }: AuthStore, { name }: Field<'authenticate'>): void {
  if (!isEnabled) throw etcdError('authNotEnabled');
  const user = users.get(name);
  if (user === undefined || user.options?.noPassword) throw etcdError('authFailed');
}

function grantLease(state: AppliedState, { id, ttl }: Field<'leaseGrant'>): AppliedState {
  if (ttl > MAX_LEASE_TTL) throw etcdError('leaseTtlTooLarge');
  if (state.leases.has(id)) throw etcdError('leaseExists');
  const lease = { id, ttl: Math.max(ttl, MIN_LEASE_TTL), remainingTtl: 0 };
  return { ...state, leases: new Map(state.leases).set(id, lease) };
}

function revokeLease(state: AppliedState, id: bigint): AppliedState {
  const leases = new Map(state.leases);
  if (!leases.delete(id)) throw etcdError('leaseNotFound');
  const transaction = new Transaction(state.store, leases);
  transaction.deleteKeys(state.store.keysOf(id));
  return { ...state, leases, store: transaction.store };
}

function checkpointLeases(state: AppliedState, request: Field<'leaseCheckpoint'>): AppliedState {
  const leases = new Map<bigint, Lease>(state.leases);
  for (const { id, remainingTtl } of request.checkpoints) {
    const lease = leases.get(id);
    if (lease !== undefined) leases.set(id, { ...lease, remainingTtl });
  }
  return { ...state, leases };
}

function changeAlarms(state: AppliedState, { action, memberId, type }: Field<'alarm'>): Effect {
  const { alarms } = state;
  if (action === AlarmAction.Get)
    return { state, alarms: alarms.filter(each => type === AlarmType.None || each.type === type) };
  const named = alarms.filter(each => each.memberId === memberId && each.type === type);
  const others = alarms.filter(each => !named.includes(each));
  if (action === AlarmAction.Deactivate)
    return { state: { ...state, alarms: others }, alarms: named };
  const raised = type === AlarmType.None ? [] : [{ memberId, type }];
  return { state: { ...state, alarms: [...others, ...raised] }, alarms: raised };
}

function setAttributes(state: AppliedState, request: Field<'memberAttributes'>): AppliedState {
  const { memberId, attributes } = request;
  const { membership } = state;
  const member = membership.members.get(memberId);
  if (member !== undefined)
    return { ...state, membership: withMember(membership, { ...member, ...attributes }) };
  if (membership.removed.has(memberId)) return state;
  throw new Error(`panic: attributes of the unknown member ${attributes?.name}`);
}
