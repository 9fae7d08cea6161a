import { isDeepStrictEqual } from 'node:util';
import { compareSync } from '../../edge/bcrypt.ts';
import { isPermitted } from '../../etcd/auth/access.ts';
import { type AuthStore, ROOT } from '../../etcd/auth/store.ts';
import type { ModelCluster } from '../../etcd/cluster.ts';
import type { ModelMember } from '../../etcd/member.ts';
import { PermissionType } from '../../etcd/wire/auth.ts';
import { isOfFailback, isSaved } from '../copies.ts';
import type { Login } from '../logins.ts';
import { APP_PREFIX, DATA_DIR } from '../setup.ts';
import type { World } from '../world.ts';

const ANONYMOUS: Login = { name: '', password: '' };
const HELD_DIR = `${DATA_DIR}/auth-held`;
/** A request may take effect this long after it was sent, if a partition holds it. */
const IN_FLIGHT_MS = 30_000;

/** A key that was written when the primary already refused these logins. */
interface Secret {
  readonly key: string;
  readonly refused: readonly Login[];
}

/**
 * A standby is never more open than its primary, and a pair changes access only to its own keys
 * (invariant 37). Users and roles are not destroyed without a copy (invariant 34).
 */
export class AccessRules {
  readonly #world: World;
  /** The users and roles that were created, and that the administrator has not tried to delete. */
  readonly #owed = new Set<string>();
  /** Every password that the primary has ever accepted. */
  readonly #logins = [ANONYMOUS];
  /** Replaced by an empty list whenever the primary may become more open than it was. */
  #secrets: Secret[] = [];
  /** The users that only the standby has, and that etcd-syncer has listed as held. */
  readonly #reported = new Set<string>();
  #mayDisableUntilMs = -Infinity;
  /** A cluster with other tenants, and the names of its own users and roles. */
  #shared: { readonly cluster: ModelCluster; readonly names: readonly string[] } | undefined;

  constructor(world: World) {
    this.#world = world;
    if (world.setup.auth === undefined) return;
    world.observer.applied = (member, _, before) => {
      this.#verifySecrets(member);
      this.#verifyTenants(member, before.auth);
    };
    world.listeners.add(event => {
      if (event === 'clients moved') this.#secrets = [];
    });
  }

  created(...names: string[]): void {
    // The cluster may have been destroyed while the response was on its way.
    for (const name of names) if (this.#hasCopy(name)) this.#owed.add(name);
  }

  deleting(name: string): void {
    this.#owed.delete(name);
  }

  issued(login: Login): void {
    this.#logins.push(login);
  }

  mayDisable(): void {
    this.#secrets = [];
    this.#mayDisableUntilMs = this.#world.now + IN_FLIGHT_MS;
  }

  shared(cluster: ModelCluster, names: readonly string[]): void {
    this.#shared = { cluster, names };
  }

  /** @param create writes a new key at the primary, and returns it if that was acknowledged */
  async protecting(create: () => Promise<string | undefined>): Promise<void> {
    const world = this.#world;
    const { primary } = world;
    // A member that has restarted may be behind its own log.
    if (world.now < this.#mayDisableUntilMs || !primary.leader?.requests.hasPublished) return;
    const secrets = this.#secrets;
    const { auth } = world.stateOf(primary);
    const refused = this.#logins.filter(login => !mayRead(auth, login));
    const key = await create();
    if (key === undefined) return;
    // A change whose response has just arrived may not have been applied where the logins were checked.
    const later = world.stateOf(primary).auth;
    secrets.push({ key, refused: refused.filter(login => !mayRead(later, login)) });
  }

  /** Runs an accident. Only a user or role whose every copy the accident itself destroys counts as lost. */
  destroy(cluster: ModelCluster | undefined, accident: () => void): void {
    const world = this.#world;
    const savedByFailback = (): string[] =>
      [...this.#owed].filter(name => isSaved(world, name, isOfFailback));
    const saved = savedByFailback();
    if (cluster === world.primary) this.#secrets = [];
    accident();
    // A failback continues although its save is lost.
    const stillSaved = savedByFailback();
    for (const name of this.#owed)
      if (!this.#hasCopy(name) || (saved.includes(name) && !stillSaved.includes(name)))
        this.#owed.delete(name);
    const [tenant = ''] = this.#shared?.names.slice(-1) ?? [];
    if (cluster && cluster === this.#shared?.cluster && !has(world.stateOf(cluster).auth, tenant))
      this.#shared = undefined;
  }

  verify(): void {
    for (const name of this.#owed)
      if (!this.#hasCopy(name)) throw new Error(`the last copy of ${name} is gone`);
  }

  /** Returns a login that has other access at a member of the standby than at the primary. */
  findDifference(): string | undefined {
    const world = this.#world;
    const { auth } = world.stateOf(world.primary);
    // Another tenant's cluster may require a login although the primary does not.
    if (!auth.isEnabled) return undefined;
    for (const { name, state } of world.standby.members)
      for (const login of this.#logins.filter(each => this.#isReplicated(each))) {
        const isRead = mayRead(state.auth, login);
        if (isRead !== mayRead(auth, login))
          return `${name} ${isRead ? 'admits' : 'refuses'} ${described(login)}, unlike the primary`;
      }
    return undefined;
  }

  #verifySecrets({ name, cluster, state }: ModelMember): void {
    if (cluster !== this.#world.standby) return;
    // An earlier secret's logins are among those of a later one.
    const secret = this.#secrets.findLast(({ key }) => state.store.get(key) !== undefined);
    const admitted = secret?.refused.find(
      login => mayRead(state.auth, login) && this.#isReplicated(login) && !this.#isReported(login),
    );
    if (admitted !== undefined)
      throw new Error(
        `${name} lets ${described(admitted)} read ${secret?.key}, unlike the primary`,
      );
  }

  /** Root has access to all keys, so a mirror that may share its standby with others leaves it alone. */
  #isReplicated({ name }: Login): boolean {
    const { setup, counts } = this.#world;
    const mayShare = setup.hasPrefix || setup.copier === 'merged' || counts.has('option merge');
    return name !== ROOT || !mayShare;
  }

  /** A mirror that has lost its directory cannot tell whose such a user is, so it leaves that to the operator. */
  #isReported({ name }: Login): boolean {
    const report = `${name} exists only at the destination`;
    const isHeld = this.#world.services.some(({ disk }) =>
      disk.below(HELD_DIR).some(path => disk.text(path)?.includes(report)),
    );
    if (isHeld) this.#reported.add(name);
    return this.#reported.has(name);
  }

  #verifyTenants({ name, cluster, state: { auth } }: ModelMember, before: AuthStore): void {
    if (cluster !== this.#shared?.cluster || auth === before || !before.isEnabled) return;
    if (!auth.isEnabled) throw new Error(`auth was disabled at ${name}, which has other tenants`);
    const recordsIn = ({ users, roles }: AuthStore, each: string) => [
      users.get(each),
      roles.get(each),
    ];
    for (const each of this.#shared.names)
      if (!isDeepStrictEqual(recordsIn(auth, each), recordsIn(before, each)))
        throw new Error(`${each} was changed at ${name}, which has other tenants`);
  }

  #hasCopy(name: string): boolean {
    const { members } = this.#world;
    if (members.some(({ state }) => has(state.auth, name))) return true;
    // A member that has restarted applies its log again.
    const pending = members.flatMap(({ log, applied }) =>
      log.slice(Math.max(applied, log.base.index)),
    );
    return (
      pending.some(({ data }) => Buffer.from(data).includes(name)) || isSaved(this.#world, name)
    );
  }
}

function has({ users, roles }: AuthStore, name: string): boolean {
  return users.has(name) || roles.has(name);
}

/** True if the login may read the applications' keys. */
function mayRead(auth: AuthStore, { name, password }: Login): boolean {
  if (!auth.isEnabled) return true;
  const user = auth.users.get(name);
  return (
    user !== undefined &&
    isPermitted(auth, user, PermissionType.Read, { key: APP_PREFIX, rangeEnd: '' }) &&
    compareSync(password, user.hash)
  );
}

function described({ name, password }: Login): string {
  return name === '' ? 'anybody' : `${name} with ${password}`;
}
