import { ROOT } from '../base/model/auth.ts';
import { type ByteString, prefixEnd } from '../base/model/bytes.ts';
import type { AuthState, Permission, Role, User } from '../base/model/changes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import type { Checkpoint } from '../checkpoint/types.ts';

/** As a range's end, it means no upper bound. As its start, it is the smallest key. */
const ZERO = '\0';
const READWRITE = 2;

type Names = Pick<ReadonlySet<ByteString>, 'has'>;

/** The names of the users and roles to delete if the source lacks them. */
export interface Deletable {
  readonly users: Names;
  readonly roles: Names;
  /** The users whose root role came from the source, and is therefore no sign of another tenant. */
  readonly admins?: Names;
  /** The source's state before the change, renamed. It shows whose access the change withdraws. */
  readonly earlier?: AuthState | undefined;
}

/**
 * Says which of the destination's permissions, roles and users belong to a pair, by the filter that
 * maps its keys. Everything is in the destination's key names. Pure.
 *
 * - A pair that replicates all keys under their own names owns them all. So does one that copies some
 *   keys under their own names to a standby, because it copies every permission.
 * - A pair that renames cannot have written a permission outside its destination prefix, so it does
 *   not own a user who has one.
 * - A failback writes into a former primary, which may still serve other prefixes. There, a pair with
 *   prefixes or exclusions owns only the permissions for its keys, and the users with no other access.
 * - The same holds at a destination with other tenants. Their users and roles are unrelated to the
 *   source's, so one that has the same name gains no access to the pair's keys.
 * - After a failback, either cluster may have other tenants. A user or role is left alone if its name
 *   gives access to the pair's keys at one cluster, and is another tenant's at the other.
 */
export class AuthScope {
  readonly #filter: KeyFilter;
  readonly #hasOtherTenants: boolean;
  readonly #followsFailback: boolean;
  /** True in the last two of the cases above. */
  readonly sharesUsers: boolean;
  /** False if the source's users and roles simply replace the destination's. */
  readonly isLimited: boolean;

  constructor(filter: KeyFilter, followsFailback: boolean, hasOtherTenants = false) {
    const hasPrefixes = [filter.sourcePrefixes, filter.destinationPrefixes].some(
      prefixes => !prefixes.includes('' as ByteString),
    );
    this.#filter = filter;
    this.#hasOtherTenants = hasOtherTenants;
    this.#followsFailback = followsFailback;
    this.sharesUsers =
      hasOtherTenants ||
      (followsFailback && (hasPrefixes || filter.selection.excludePrefixes.length > 0));
    this.isLimited = this.sharesUsers || filter.renames;
  }

  /** With --on-nonempty=merge, the operator has said that the destination has other writers. */
  static of(filter: KeyFilter, checkpoint: Checkpoint | undefined): AuthScope {
    const { followsFailback = false, keepsForeign = false } = checkpoint?.policy ?? {};
    const isMerged = keepsForeign && !followsFailback;
    return new AuthScope(filter, followsFailback, isMerged || checkpoint?.hasOtherTenants === true);
  }

  /**
   * Returns the users and roles that the destination should have: the source's within the scope, and
   * its own outside.
   *
   * @param existing as read from the destination
   * @param source already renamed
   * @param deletable as for `authDifference`. Others that the source lacks stay as they are
   */
  target(existing: AuthState, source: AuthState, deletable: Deletable): AuthState {
    if (!this.isLimited) return source;
    const unrelated = this.unrelated(existing, source, deletable.earlier);
    const roles = new Map<ByteString, Role>();
    for (const name of new Set([...source.roles.keys(), ...existing.roles.keys()])) {
      const [before, after] = [existing.roles.get(name), source.roles.get(name)];
      const isKnown = after !== undefined || deletable.roles.has(name);
      const role =
        isKnown && !unrelated.roles.has(name) ? this.#targetRole(name, before, after) : before;
      if (role !== undefined) roles.set(name, role);
    }
    const users = new Map<ByteString, User>();
    for (const name of new Set([...source.users.keys(), ...existing.users.keys()])) {
      const isKnown =
        (source.users.has(name) || deletable.users.has(name)) && !unrelated.users.has(name);
      let user = existing.users.get(name);
      if (isKnown && this.sharesUsers)
        user = this.#targetUser(name, existing, source, unrelated.roles);
      else if (isKnown) user = this.#targetStandbyUser(name, existing, source, deletable.admins);
      if (user !== undefined) users.set(name, user);
    }
    // At a shared destination, enabling or disabling auth would affect every tenant.
    return { ...(this.sharesUsers ? existing : source), roles, users };
  }

  /**
   * After a failback, returns the destination's users and roles that only share their names with
   * another tenant's, or whose access to the pair's keys comes from such a role.
   *
   * @param earlier see `Deletable`
   */
  unrelated(
    existing: AuthState,
    source: AuthState,
    earlier = source,
  ): Record<'users' | 'roles', ReadonlySet<ByteString>> {
    const [users, roles] = [new Set<ByteString>(), new Set<ByteString>()];
    if (!(this.#followsFailback && this.sharesUsers)) return { users, roles };
    const sources = [source, earlier];
    const isPairs = (role: ByteString, at: AuthState): boolean => this.#isInScope(role, at, at);
    /** True if the role is only for other keys, and cannot be a copy of the other cluster's. */
    const isTenants = (role: ByteString, at: AuthState, other: AuthState): boolean => {
      const { permissions = [], hasOnlyOtherKeys = false } = at.roles.get(role) ?? {};
      const others = other.roles.get(role)?.permissions ?? [];
      const isOwn = (each: Permission): boolean => !others.some(had => covers(had, each));
      return !isPairs(role, at) && (hasOnlyOtherKeys || permissions.some(isOwn));
    };
    for (const role of existing.roles.keys()) {
      const isUnrelated = isPairs(role, existing)
        ? !sources.some(at => isPairs(role, at)) &&
          sources.some(at => isTenants(role, at, existing))
        : isPairs(role, source) && isTenants(role, existing, source);
      if (isUnrelated) roles.add(role);
    }
    for (const name of existing.users.keys()) {
      const rolesAt = (at: AuthState): readonly ByteString[] => at.users.get(name)?.roles ?? [];
      const hasAccess = (at: AuthState): boolean => rolesAt(at).some(role => isPairs(role, at));
      const isTenant = (at: AuthState, other: AuthState): boolean =>
        rolesAt(at).some(
          role =>
            roles.has(role) ||
            (!rolesAt(other).includes(role) && (role === ROOT || isTenants(role, at, other))),
        );
      const isUnrelated = hasAccess(existing)
        ? !sources.some(hasAccess) &&
          (rolesAt(existing).some(role => roles.has(role)) ||
            sources.some(at => isTenant(at, existing)))
        : hasAccess(source) && isTenant(existing, source);
      if (isUnrelated) users.add(name);
    }
    return { users, roles };
  }

  /**
   * True for a user that the pair must share with other tenants. After a failback, that is one with
   * access both to the pair's keys and to others. Before, it is one that the destination has given
   * access to other keys. Such a user is neither created nor deleted, and keeps its password.
   *
   * @param admins see `Deletable`
   */
  isShared(name: ByteString, existing: AuthState, source: AuthState, admins?: Names): boolean {
    const rolesAt = ({ users }: AuthState): readonly ByteString[] => users.get(name)?.roles ?? [];
    const isRootOwned =
      !this.sharesUsers &&
      (name === ROOT || rolesAt(source).includes(ROOT) || admins?.has(name) === true);
    const reachesOutside = (role: ByteString): boolean =>
      role === ROOT ? !isRootOwned : !this.#isWithin(existing.roles.get(role));
    if (!this.sharesUsers) return this.isLimited && rolesAt(existing).some(reachesOutside);
    const hasAccess = (role: ByteString): boolean => this.givesAccess(role, existing, source);
    // A role that gives access only at the destination says nothing about a user that is not there.
    const grantedBy = existing.users.has(name) ? existing : source;
    const granted = rolesAt(source).filter(role => this.givesAccess(role, grantedBy, source));
    const roles = [...rolesAt(existing), ...granted];
    return roles.some(hasAccess) && roles.some(reachesOutside);
  }

  /** True for a role that the pair needs, but that gives access to another tenant's keys. */
  isTakenRole(name: ByteString, existing: AuthState, source: AuthState): boolean {
    const isTaken = this.#hasOtherTenants && !this.#isWithin(existing.roles.get(name));
    return isTaken && this.#isInScope(name, existing, source);
  }

  /** True if a role gives access to some of the pair's keys, at either cluster. */
  givesAccess(role: ByteString, existing: AuthState, source: AuthState): boolean {
    return role === ROOT || this.#isInScope(role, existing, source);
  }

  /** True if the source's permissions outside the pair's keys are known, since no renaming drops them. */
  get seesOtherPermissions(): boolean {
    return !this.#filter.renames;
  }

  #targetRole(name: ByteString, existing?: Role, source?: Role): Role | undefined {
    if (name === ROOT) return this.sharesUsers ? existing : source;
    const outside = existing?.permissions.filter(each => !this.#contains(each)) ?? [];
    const isTaken = this.#hasOtherTenants && outside.length > 0;
    const copied = (source?.permissions ?? [])
      .flatMap(each => (this.sharesUsers ? this.#partsWithin(each) : [each]))
      // The permission that was cut down to the prefix on its way out is still there.
      .filter(each => !outside.some(wider => covers(wider, each)))
      .filter(each => !isTaken || existing?.permissions.some(had => covers(had, each)));
    const isOwned = existing?.permissions.some(each => this.#contains(each)) === true;
    const isWanted = this.sharesUsers ? copied.length > 0 : source !== undefined;
    const isKept =
      existing !== undefined && (source !== undefined || (this.sharesUsers && !isOwned));
    if (!isWanted && !isKept && outside.length === 0) return undefined;
    const byKey = (a: Permission, b: Permission): number =>
      Number(a.key > b.key) - Number(a.key < b.key);
    return { name, permissions: [...outside, ...withoutDuplicates(copied)].sort(byKey) };
  }

  #targetUser(
    name: ByteString,
    existing: AuthState,
    source: AuthState,
    unrelatedRoles: Names,
  ): User | undefined {
    const [before, after] = [existing.users.get(name), source.users.get(name)];
    const isInScope = (role: ByteString): boolean =>
      !unrelatedRoles.has(role) && this.#isInScope(role, existing, source);
    const isShared = this.isShared(name, existing, source);
    // Granting or revoking a role with other permissions would change the access to other keys.
    const isOwned = (role: ByteString): boolean =>
      isInScope(role) && this.#isWithin(existing.roles.get(role));
    const kept = before?.roles.filter(role => !isOwned(role)) ?? [];
    const mayHave = (role: ByteString): boolean =>
      !(this.#hasOtherTenants && isShared) || before?.roles.includes(role) === true;
    const granted = after?.roles.filter(role => isOwned(role) && mayHave(role)) ?? [];
    const roles = [...kept, ...granted].sort();
    const hasAccess = granted.some(role => this.#isInScope(role, source, source));
    if (before === undefined)
      return after && hasAccess && !isShared ? { ...after, roles } : undefined;
    const belongs = [...before.roles, ...(after?.roles ?? [])].some(isInScope);
    if (isShared || !belongs) return { ...before, roles };
    return after && { ...after, roles };
  }

  /** For a pair that renames, before any failback. */
  #targetStandbyUser(
    name: ByteString,
    existing: AuthState,
    source: AuthState,
    admins: Names | undefined,
  ): User | undefined {
    const [before, after] = [existing.users.get(name), source.users.get(name)];
    const isWithin = (role: ByteString): boolean =>
      role === ROOT || this.#isWithin(existing.roles.get(role));
    if (before === undefined || !this.isShared(name, existing, source, admins))
      return after && { ...after, roles: after.roles.filter(isWithin) };
    // The source's user may be unrelated, so this one gains no access. It can only lose the pair's.
    const isWithdrawn = (role: ByteString): boolean =>
      this.#isInScope(role, source, source) && isWithin(role) && !after?.roles.includes(role);
    return { ...before, roles: before.roles.filter(role => !isWithdrawn(role)) };
  }

  #isInScope(name: ByteString, existing: AuthState, source: AuthState): boolean {
    const permissions = [existing, source].flatMap(each => each.roles.get(name)?.permissions ?? []);
    return name !== ROOT && permissions.some(each => this.#partsWithin(each).length > 0);
  }

  #isWithin(role: Role | undefined): boolean {
    return role?.permissions.every(each => this.#contains(each)) ?? true;
  }

  #contains(permission: Permission): boolean {
    const [part] = this.#partsWithin(permission);
    return part !== undefined && covers(part, permission);
  }

  /** True if a permission lies wholly under an --exclude-prefix. */
  #isExcluded(permission: Permission): boolean {
    const filter = this.#filter;
    return filter.selection.excludePrefixes.some(prefix => {
      const range = filter.mapRange(prefix, prefixEnd(prefix) ?? (ZERO as ByteString));
      return range !== undefined && covers({ ...permission, ...range }, permission);
    });
  }

  /** Cuts a permission down to each destination prefix that it overlaps. */
  #partsWithin(permission: Permission): Permission[] {
    const filter = this.#filter;
    const { key, rangeEnd } = permission;
    return filter.destinationPrefixes.flatMap(prefix => {
      if (this.sharesUsers && this.#isExcluded(permission)) return [];
      if (rangeEnd === '') return key.startsWith(prefix) ? [permission] : [];
      const limit = prefixEnd(prefix) ?? (ZERO as ByteString);
      const start = key < prefix ? prefix : key;
      const end = endsBy(rangeEnd, limit) ? rangeEnd : limit;
      const overlaps = start.startsWith(prefix) && (end === ZERO || start < end);
      return overlaps ? [{ ...permission, key: start, rangeEnd: end }] : [];
    });
  }
}

function endsBy(end: ByteString, limit: ByteString): boolean {
  return limit === ZERO || (end !== ZERO && end <= limit);
}

/** True if `wider` grants the same access to every key of `other`. */
function covers(wider: Permission, other: Permission): boolean {
  if (wider.permType !== other.permType) return false;
  if (wider.rangeEnd === '') return other.rangeEnd === '' && wider.key === other.key;
  const end = other.rangeEnd === '' ? (`${other.key}${ZERO}` as ByteString) : other.rangeEnd;
  return wider.key <= other.key && endsBy(end, wider.rangeEnd);
}

/** etcd stores one permission for each range. Two that differ in type add up to both kinds of access. */
function withoutDuplicates(permissions: readonly Permission[]): Permission[] {
  const byRange = new Map<string, Permission>();
  for (const each of permissions) {
    const range = JSON.stringify([each.key, each.rangeEnd]);
    const { permType = each.permType } = byRange.get(range) ?? {};
    byRange.set(range, permType === each.permType ? each : { ...each, permType: READWRITE });
  }
  return [...byRange.values()];
}
