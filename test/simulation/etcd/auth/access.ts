import type { AppliedState } from '../applied-state.ts';
import { etcdError } from '../errors.ts';
import { FROM_KEY, type KeyRange } from '../store/store.ts';
import { PermissionType, type User } from '../wire/auth.ts';
import type { RequestOp } from '../wire/kv.ts';
import type { RaftRequest } from '../wire/raft-request.ts';
import { type AuthStore, changesAuth, ROOT, userNamed } from './store.ts';

/* What a caller may do: apply/apply_auth.go and auth/range_perm_cache.go. */

/** The fields of an entry's header that say who has sent the request. */
export interface Caller {
  readonly user: string;
  /** The member's auth revision when it received the request. */
  readonly authRevision: number;
}

export const ANONYMOUS: Caller = { user: '', authRevision: 0 };

type Use = typeof PermissionType.Read | typeof PermissionType.Write;

const { Read, Write, ReadWrite } = PermissionType;
/** Keys are Latin-1 strings, so this sorts after all of them. */
const NO_END = '\u0100';

/** The checks for one caller. Each throws etcd's error, and all pass while auth is disabled. */
export class Access {
  readonly #state: AppliedState;
  readonly #caller: Caller;

  constructor(state: AppliedState, caller: Caller) {
    this.#state = state;
    this.#caller = caller;
  }

  get #auth(): AuthStore {
    return this.#state.auth;
  }

  get #roles(): readonly string[] {
    return this.#auth.users.get(this.#caller.user)?.roles ?? [];
  }

  requireLogin(): void {
    if (this.#auth.isEnabled && this.#caller.user === '') throw etcdError('userEmpty');
  }

  requireAdmin(): void {
    this.requireLogin();
    if (this.#auth.isEnabled && !userNamed(this.#auth, this.#caller.user).roles.includes(ROOT))
      throw etcdError('permissionDenied');
  }

  requireRange(use: Use, range: KeyRange): void {
    const auth = this.#auth;
    if (!auth.isEnabled) return;
    this.requireLogin();
    if (this.#caller.authRevision < auth.revision) throw etcdError('oldAuthRevision');
    const user = auth.users.get(this.#caller.user);
    if (user === undefined || !isPermitted(auth, user, use, range))
      throw etcdError('permissionDenied');
  }

  /** Requires access to each key of a lease. For an administrator, even an old auth revision will do. */
  requireLease(use: Use, id: bigint): void {
    const { leases, store } = this.#state;
    if (!this.#auth.isEnabled || !leases.has(id) || this.#roles.includes(ROOT)) return;
    for (const key of store.keysOf(id)) this.requireRange(use, { key, rangeEnd: '' });
  }

  /** Checks both branches of a transaction. */
  requireOperation({ range, put, deleteRange, txn }: Partial<RequestOp>): void {
    if (range) this.requireRange(Read, range);
    if (put) {
      this.requireRange(Write, { key: put.key, rangeEnd: '' });
      this.requireLease(Write, put.lease);
      if (put.prevKv) this.requireRange(Read, { key: put.key, rangeEnd: '' });
    }
    if (deleteRange) this.requireRange(Write, deleteRange);
    if (deleteRange?.prevKv) this.requireRange(Read, deleteRange);
    if (txn === undefined) return;
    for (const compare of txn.compare) this.requireRange(Read, compare);
    for (const operation of [...txn.success, ...txn.failure]) this.requireOperation(operation);
  }

  /** The checks when an entry is applied. A user may read its own record, and those of its roles. */
  requireEntry(request: RaftRequest): void {
    if (!this.#auth.isEnabled) return;
    const { authStatus, userList, roleList, userGet, roleGet, leaseRevoke } = request;
    const readsOthers =
      (userGet && userGet.name !== this.#caller.user) ||
      (roleGet && !this.#roles.includes(roleGet.name));
    if (changesAuth(request) || authStatus || userList || roleList || readsOthers)
      this.requireAdmin();
    if (leaseRevoke) this.requireLease(Write, leaseRevoke.id);
    this.requireOperation(request);
  }
}

/** True if the user's permissions together cover the range. */
export function isPermitted({ roles }: AuthStore, user: User, use: Use, range: KeyRange): boolean {
  if (user.roles.includes(ROOT)) return true;
  const end = endOf(range);
  const overlapping = user.roles
    .flatMap(name => roles.get(name)?.permissions ?? [])
    .filter(({ type }) => type === use || type === ReadWrite)
    .filter(permission => permission.key < end && endOf(permission) > range.key)
    .sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key));
  let covered = range.key;
  for (const permission of overlapping)
    if (permission.key <= covered && endOf(permission) > covered) covered = endOf(permission);
  return overlapping.length > 0 && covered >= end;
}

function endOf({ key, rangeEnd }: KeyRange): string {
  if (rangeEnd === '') return `${key}\0`;
  return rangeEnd === FROM_KEY ? NO_END : rangeEnd;
}
