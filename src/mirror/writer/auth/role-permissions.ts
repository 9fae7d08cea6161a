import { ROOT } from '../../../base/model/auth.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthState, Permission, Role } from '../../../base/model/changes.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { toPermissions } from '../../../etcd/client/read-auth.ts';
import { etcdserverpb as pb } from '../../../etcd/wire/generated/rpc.js';
import type { AuthRequests } from './auth-requests.ts';
import { nameText, roleSubject } from './auth-subject.ts';

/**
 * How a role's permissions at the destination compare with the list that etcd-syncer computed for
 * the source. `order` means the same rights in another order. `long` means that the lists match,
 * but the source's real list may differ: Go's sort is unstable above STABLE_ENTRIES, and its result
 * depends on the Go version.
 */
type ListState = 'equal' | 'long' | 'order' | 'different';

/**
 * Texts for a role whose permissions differ, or may differ, from the source's. Stored records are
 * identified by their text, so these must not change.
 */
const HOLD_REASONS = {
  order: 'has the same rights in another order than at the source',
  different: 'has other rights than at the source',
  unsure:
    'has more than 12 permissions and several on one key, whose order depends on the Go that the source was built with: compare it',
} as const;

/**
 * Go's sort.Sort is stable up to this many entries from Go 1.19 on. For releases that may have been
 * built with an older Go, src/apply computes that order too, and reports a grant that depends on it.
 */
const STABLE_ENTRIES = 12;

/**
 * Writes the permissions of roles at the destination. If a role has several permissions on one key,
 * the effect of a grant depends on the order of the list, and repeating the grant may duplicate it.
 * For such roles, the destination's list is read and compared before and after each grant.
 *
 * A difference that remains is held until the lists match.
 */
export class RolePermissions {
  readonly #client: Pick<EtcdClient, 'rolePermissions'>;
  readonly #requests: AuthRequests;

  constructor(client: Pick<EtcdClient, 'rolePermissions'>, requests: AuthRequests) {
    this.#client = client;
    this.#requests = requests;
  }

  /** @param wanted the role after the grant, if known */
  async grant(name: ByteString, permission: Permission, wanted: Role | undefined): Promise<void> {
    if (wanted === undefined || !dependsOnOrder(wanted)) {
      await this.#grant(name, permission);
      await this.#recheckIfHeld(name, wanted);
      return;
    }
    // The grant may already be in place, after a crash or a lost response.
    const isGranted = areEqual((await this.#read(name)) ?? [], wanted.permissions);
    if (!isGranted) await this.#grant(name, permission);
    await this.#reconcile(wanted);
    if (wanted.permissions.length > STABLE_ENTRIES) this.#hold(name, 'unsure');
  }

  /** @param wanted the role after the revoke, if known */
  async revoke(
    name: ByteString,
    key: ByteString,
    rangeEnd: ByteString,
    wanted: Role | undefined,
  ): Promise<void> {
    await this.#revoke(name, key, rangeEnd);
    if (wanted !== undefined && dependsOnOrder(wanted)) await this.#reconcile(wanted);
    else await this.#recheckIfHeld(name, wanted);
  }

  /** Revokes all permissions of a role that existed at the destination before the source added it. */
  async clear(name: ByteString): Promise<void> {
    if (name === ROOT) return;
    for (const { key, rangeEnd } of (await this.#read(name)) ?? []) {
      await this.#revoke(name, key, rangeEnd);
    }
  }

  /** Compares and corrects the roles whose permissions depend on the order of their grants. */
  async check({ roles }: AuthState): Promise<void> {
    for (const role of roles.values()) {
      if (dependsOnOrder(role)) await this.#reconcile(role);
    }
  }

  /**
   * Compares a held role again. It may be correct now that the order of its permissions no longer
   * matters.
   */
  async #recheckIfHeld(name: ByteString, wanted: Role | undefined): Promise<void> {
    if (wanted === undefined || name === ROOT) return;
    if (this.#requests.isHeld(roleSubject(name))) await this.#reconcile(wanted);
  }

  async #reconcile({ name, permissions }: Role): Promise<void> {
    const found = await this.#read(name);
    if (found === undefined) return;
    const { revokes, grants } = permissionChanges(found, permissions);
    for (const { key, rangeEnd } of revokes) await this.#revoke(name, key, rangeEnd);
    for (const permission of grants) await this.#grant(name, permission);
    const after = revokes.length + grants.length === 0 ? found : await this.#read(name);
    if (after === undefined) return;
    this.#recordComparison(name, compareLists(after, permissions));
  }

  #recordComparison(role: ByteString, state: ListState): void {
    const subject = roleSubject(role);
    if (state === 'equal') {
      this.#requests.resolve(subject);
      return;
    }
    if (state !== 'long') this.#hold(role, state);
    // Drop the outdated findings of earlier comparisons.
    for (const other of ['order', 'different'] as const) {
      if (other !== state) this.#requests.resolve(subject, 'AUTH_HELD', holdText(role, other));
    }
  }

  #hold(role: ByteString, reason: keyof typeof HOLD_REASONS): void {
    this.#requests.hold('AUTH_HELD', holdText(role, reason), roleSubject(role));
  }

  /** Returns undefined if the role does not exist. */
  async #read(name: ByteString): Promise<readonly Permission[] | undefined> {
    const permissions = await this.#client.rolePermissions(name);
    return permissions && toPermissions(permissions);
  }

  async #grant(name: ByteString, { permType, key, rangeEnd }: Permission): Promise<void> {
    const perm = {
      permType,
      key: Buffer.from(key, 'latin1'),
      range_end: Buffer.from(rangeEnd, 'latin1'),
    };
    const request = { name: nameText(name), perm };
    const codec = pb.AuthRoleGrantPermissionRequest;
    await this.#requests.send('RoleGrantPermission', codec, request, roleSubject(name));
  }

  async #revoke(name: ByteString, key: ByteString, rangeEnd: ByteString): Promise<void> {
    const request = {
      role: nameText(name),
      key: Buffer.from(key, 'latin1'),
      range_end: Buffer.from(rangeEnd, 'latin1'),
    };
    await this.#requests.send(
      'RoleRevokePermission',
      pb.AuthRoleRevokePermissionRequest,
      request,
      roleSubject(name),
      'permission is not granted',
    );
  }
}

function holdText(role: ByteString, reason: keyof typeof HOLD_REASONS): string {
  return `${roleSubject(role)} ${HOLD_REASONS[reason]}`;
}

function compareLists(found: readonly Permission[], wanted: readonly Permission[]): ListState {
  if (!grantSameAccess(found, wanted)) return 'different';
  if (!areEqual(found, wanted)) return 'order';
  return wanted.length > STABLE_ENTRIES && hasRepeatedKeys(wanted) ? 'long' : 'equal';
}

/**
 * Never true for the root role, which may do everything. From 3.6 on, RoleGet lists permissions for
 * it that were never granted.
 */
function dependsOnOrder({ name, permissions }: Role): boolean {
  return name !== ROOT && hasRepeatedKeys(permissions);
}

/**
 * Returns true if a role has several permissions on one key. The result of a grant then depends on
 * their order, and a repeated grant can add a duplicate, because RoleGrantPermission in etcd's auth
 * store checks only the first.
 *
 * @param permissions sorted by key, as etcd stores them
 */
export function hasRepeatedKeys(permissions: readonly Permission[]): boolean {
  return permissions.some(({ key }, i) => permissions[i - 1]?.key === key);
}

/** Compares entry by entry, in order. */
export function areEqual(a: readonly Permission[], b: readonly Permission[]): boolean {
  return a.length === b.length && a.every((entry, i) => entryId(entry) === entryId(b[i]));
}

/** Returns true if two lists grant the same access, ignoring order and duplicates. */
export function grantSameAccess(a: readonly Permission[], b: readonly Permission[]): boolean {
  const [left, right] = [new Set(a.map(entryId)), new Set(b.map(entryId))];
  return left.size === right.size && left.isSubsetOf(right);
}

/**
 * Returns the permissions to revoke and then to grant so that a role with `found` grants the same
 * access as `wanted`. Ranges that already match are left alone.
 */
export function permissionChanges(
  found: readonly Permission[],
  wanted: readonly Permission[],
): { readonly revokes: readonly Permission[]; readonly grants: readonly Permission[] } {
  const [foundByRange, wantedByRange] = [byRange(found), byRange(wanted)];
  const revokes: Permission[] = [];
  const grants: Permission[] = [];
  for (const [range, entries] of foundByRange) {
    const [first] = entries;
    const matches = grantSameAccess(entries, wantedByRange.get(range) ?? []);
    // One revoke removes all entries for the range.
    if (!matches && first !== undefined) revokes.push(first);
  }
  for (const [range, entries] of wantedByRange) {
    if (!grantSameAccess(entries, foundByRange.get(range) ?? [])) grants.push(...entries);
  }
  return { revokes, grants };
}

function byRange(permissions: readonly Permission[]): Map<string, Permission[]> {
  return Map.groupBy(permissions, ({ key, rangeEnd }) => JSON.stringify([key, rangeEnd]));
}

function entryId(entry: Permission | undefined): string {
  return JSON.stringify([entry?.permType, entry?.key, entry?.rangeEnd]);
}
