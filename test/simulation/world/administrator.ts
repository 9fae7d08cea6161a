import { type AuthStore, ROOT } from '../etcd/auth/store.ts';
import type { AuthChange } from '../etcd/client.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import { PermissionType } from '../etcd/wire/auth.ts';
import type { Clients } from './clients.ts';
import { type Login, loginsOf } from './logins.ts';
import type { AccessRules } from './promises/access.ts';
import { APP_PREFIX } from './setup.ts';
import type { World } from './world.ts';

const TURN_MS = 1_500;
/** A mirror reads all of a shared standby's users for each change, so it could not keep up with that pace forever. */
const SLOWDOWN_MS = 150;
const MAX_USERS = 5;
/** No name is a part of another, so the judge can search files for it. */
const OWN_NAME = /^(user|role)\(\d+\)$/;
const TENANT = 'tenant';
const TENANT_PREFIX = 'tenant/';

const rangeOf = (prefix: string) => ({ key: prefix, rangeEnd: `${prefix.slice(0, -1)}0` });

/**
 * Manages the primary's users and roles, and tells the judge. Only a new user, role or password is ever
 * given access, so a login that has been refused stays refused until auth is disabled.
 */
export class Administrator {
  readonly #world: World;
  readonly #rules: AccessRules;
  readonly #clients: Clients;
  #count = 0;

  constructor(world: World, rules: AccessRules, clients: Clients) {
    this.#world = world;
    this.#rules = rules;
    this.#clients = clients;
  }

  get #auth(): AuthStore {
    return this.#world.stateOf(this.#world.primary).auth;
  }

  /** Prepares the clusters, before etcd-syncer starts. */
  async setUp(): Promise<void> {
    const { auth } = this.#world.setup;
    if (auth === 'shared standby') await this.#setUpTenant(this.#world.standby);
    if (auth === 'later') return;
    await this.enable();
    await this.addUser();
    await this.writeSecret();
  }

  /** Makes random changes from now on, except while the clients are fenced. */
  async keepChanging(): Promise<void> {
    const { dice, setup } = this.#world;
    for (let turn = 0; ; turn += 1) {
      await this.#world.sleep(dice.roll(2 * TURN_MS) + turn * SLOWDOWN_MS);
      if (this.#clients.isFenced) continue;
      await dice.weighted(this.#choices())();
      // A watch polls for changes, so it does not protect the keys that follow one at once.
      if (setup.source === 'raft' && dice.chance(0.5)) await this.writeSecret();
    }
  }

  /** First creates root and etcd-syncer's user, which a cluster also lacks after it has been emptied. */
  async enable(cluster = this.#world.primary): Promise<void> {
    const world = this.#world;
    const login = loginsOf(world.setup)[cluster === world.clusters[0] ? 0 : 1];
    const root = { name: ROOT, password: this.#newName('password') };
    const changes = [root, login].flatMap(each => toAdmin(world.stateOf(cluster).auth, each));
    if (await this.#send(cluster, ...changes, ['AuthEnable', {}])) world.note('auth enabled');
  }

  async disable(): Promise<void> {
    this.#rules.mayDisable();
    if (await this.#change(['AuthDisable', {}])) this.#world.note('auth disabled');
  }

  /** Adds a user with a role of its own for the applications' keys. Returns undefined after a failure. */
  async addUser(): Promise<Login | undefined> {
    const { dice, primary } = this.#world;
    const login = { name: this.#newName('user'), password: this.#newName('password') };
    const role = this.#newName('role');
    const type = dice.pick([PermissionType.Read, PermissionType.ReadWrite]);
    const isAdded = await this.#send(primary, ...newUser(login, role, APP_PREFIX, type));
    if (!isAdded) return undefined;
    this.#rules.created(login.name, role);
    this.#rules.issued(login);
    return login;
  }

  async changePassword(name: string): Promise<void> {
    const login = { name, password: this.#newName('password') };
    if (await this.#change(['UserChangePassword', login])) this.#rules.issued(login);
  }

  async deleteUser(name: string): Promise<void> {
    this.#rules.deleting(name);
    await this.#change(['UserDelete', { name }]);
  }

  /** Gives one of its own users the primary's password at the standby, or deletes it. Returns false after a failure. */
  async repeatAtStandby(name: string): Promise<boolean> {
    const { standby } = this.#world;
    if (!(OWN_NAME.test(name) && this.#world.stateOf(standby).auth.users.has(name))) return true;
    const user = this.#auth.users.get(name);
    if (user === undefined) this.#rules.deleting(name);
    return await this.#send(
      standby,
      user
        ? ['UserChangePassword', { name, hashedPassword: btoa(user.hash) }]
        : ['UserDelete', { name }],
    );
  }

  /** Writes a key that no login which has been withdrawn may ever read at the standby. */
  async writeSecret(): Promise<void> {
    if (this.#clients.isFenced) return;
    await this.#rules.protecting(() => this.#clients.createSecret());
  }

  #choices(): (readonly [weight: number, change: () => Promise<unknown>])[] {
    const { dice, setup } = this.#world;
    const { isEnabled, users, roles } = this.#auth;
    const ownUsers = [...users.values()].filter(({ name }) => OWN_NAME.test(name));
    const ownRoles = [...roles.keys()].filter(name => OWN_NAME.test(name));
    const withRoles = ownUsers.filter(user => user.roles.length > 0);
    const isDedicated = setup.auth !== 'shared standby';
    const someUser = () => dice.pick(ownUsers);
    const revokeRole = ({ name, roles: [role] } = dice.pick(withRoles)) =>
      this.#change(['UserRevokeRole', { name, role }]);
    const deleteRole = (name = dice.pick(ownRoles)) => {
      this.#rules.deleting(name);
      return this.#change(['RoleDelete', { name }]);
    };
    const revokePermission = () =>
      this.#change(['RoleRevokePermission', { name: dice.pick(ownRoles), ...rangeOf(APP_PREFIX) }]);
    const [perUser, perRole] = [ownUsers.length / MAX_USERS, ownRoles.length / MAX_USERS];
    return [
      [ownUsers.length < MAX_USERS ? 8 : 0, () => this.addUser()],
      [5 * perUser, () => this.deleteUser(someUser().name)],
      [3 * perUser, () => this.changePassword(someUser().name)],
      [withRoles.length / MAX_USERS, revokeRole],
      [5 * perRole, deleteRole],
      [perRole, revokePermission],
      [isEnabled && isDedicated ? 0.5 : 0, () => this.changePassword(ROOT)],
      [isEnabled && isDedicated ? 0.3 : 0, () => this.disable()],
      [isEnabled ? 0 : 4, () => this.enable()],
    ];
  }

  /** The cluster has its own administrator, who has given etcd-syncer a login, and a tenant with a key. */
  async #setUpTenant(cluster: ModelCluster): Promise<void> {
    const world = this.#world;
    const admins = [{ name: ROOT, password: 'of-the-standby' }, loginsOf(world.setup)[1]];
    const tenant = { name: TENANT, password: 'of-the-tenant' };
    await this.#clients.clientOf(cluster).put({ key: `${TENANT_PREFIX}key`, value: TENANT });
    await this.#send(
      cluster,
      ...admins.flatMap(each => toAdmin(world.stateOf(cluster).auth, each)),
      ...newUser(tenant, TENANT, TENANT_PREFIX, PermissionType.ReadWrite),
      ['AuthEnable', {}],
    );
    this.#rules.shared(cluster, [ROOT, TENANT]);
  }

  #change(change: AuthChange): Promise<boolean> {
    return this.#send(this.#world.primary, change);
  }

  /** Stops at the first change that is not acknowledged, and returns false then. */
  async #send(cluster: ModelCluster, ...changes: AuthChange[]): Promise<boolean> {
    const world = this.#world;
    for (const change of changes) {
      const { outcome } = await this.#clients.clientOf(cluster).changeAuth(...change);
      world.log(world.console, `${cluster.name}: ${JSON.stringify(change)} is ${outcome}`);
      if (outcome !== 'acknowledged') return false;
    }
    return true;
  }

  #newName(kind: 'user' | 'role' | 'password'): string {
    return `${kind}(${++this.#count})`;
  }
}

function newUser(login: Login, role: string, prefix: string, type: number): AuthChange[] {
  return [
    ['RoleAdd', { name: role }],
    ['RoleGrantPermission', { name: role, permission: { type, ...rangeOf(prefix) } }],
    ['UserAdd', login],
    ['UserGrantRole', { name: login.name, role }],
  ];
}

/** Returns the changes that are still needed for a user with the root role. */
function toAdmin({ users }: AuthStore, login: Login): AuthChange[] {
  const grant: AuthChange = ['UserGrantRole', { name: login.name, role: ROOT }];
  return users.has(login.name) ? [grant] : [['UserAdd', login], grant];
}
