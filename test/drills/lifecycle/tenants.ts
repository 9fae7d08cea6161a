import { ok } from 'node:assert/strict';
import { isShared } from './action.ts';
import type { Member } from './member.ts';
import { ensure } from './procedures.ts';
import type { Site } from './site.ts';
import type { World } from './world.ts';

/* The applications that use a mirrored pair's clusters, and what must remain true for each. */

const LEASE_TTL = 86_400;
/** Another tenant at a has one role that reaches both this prefix and the pair's. */
const COMMON = '/common';

export interface User {
  readonly name: string;
  /** Undefined once the user has been deleted. */
  password: string | undefined;
  /** The passwords that must never work again. */
  readonly withdrawn: string[];
  /** Its password was withdrawn at the old source only, so a failback must not restore it silently. */
  isWithdrawnAtOldSource?: boolean;
}

export interface Tenant {
  /** Also the name of its role. */
  readonly name: string;
  /** The cluster that it never leaves. Undefined for the tenant whose keys the pair replicates. */
  readonly home: Site | undefined;
  /** Empty without auth. */
  readonly users: User[];
  /** The state of its keys and permissions outside the pair's scope. */
  expected?: readonly string[];
}

/** Runs before replication starts. */
export async function addTenants(world: World): Promise<void> {
  const { sites, conditions, tenants } = world;
  const [a, b] = sites;
  tenants.push({ name: 'shop', home: undefined, users: [] });
  if (isShared(conditions))
    tenants.push({ name: 'billing', home: a, users: [] }, { name: 'reports', home: b, users: [] });
  for (const tenant of tenants) {
    const { name, home } = tenant;
    if (conditions.auth) {
      await addRole(world, home ?? a, name, [home === undefined ? a.keyRoot : `/${name}`]);
      if (home === a) await addRole(world, a, 'common', [a.keyRoot, COMMON]);
      await addUser(world, tenant);
      await addUser(world, tenant);
    }
    if (home !== undefined) await writeForeignKeys(world, tenant, home);
  }
}

/** Writes a tenant's keys outside the pair's scope, and expects them to stay as they are then. */
export async function writeForeignKeys(world: World, tenant: Tenant, home: Site): Promise<void> {
  const lease = leaseOf(world, tenant);
  const value = Buffer.from(tenant.name);
  await ensure(world, home, 'Lease/LeaseGrant', { ID: lease, TTL: LEASE_TTL });
  for (const key of foreignKeys(world, tenant))
    await ensure(world, home, 'KV/Put', { key: Buffer.from(key), value, lease });
  tenant.expected = await world.eventually(`${tenant.name}'s data`, () =>
    stateOf(world, tenant, home),
  );
}

export function leaseOf({ tenants }: World, tenant: Tenant): string {
  return String(100 + tenants.indexOf(tenant));
}

export async function addUser(world: World, tenant: Tenant): Promise<void> {
  const site = tenant.home ?? world.primary;
  const name = `${tenant.name}-${tenant.users.length}`;
  const password = `${name}-password-0`;
  await ensure(world, site, 'Auth/UserAdd', { name, password });
  await ensure(world, site, 'Auth/UserGrantRole', { user: name, role: tenant.name });
  tenant.users.push({ name, password, withdrawn: [] });
}

/** Gives a user a new password, or deletes it if that is undefined. */
export async function setPassword(
  world: World,
  site: Site,
  name: string,
  password: string | undefined,
): Promise<void> {
  const method = password === undefined ? 'Auth/UserDelete' : 'Auth/UserChangePassword';
  await world.eventually(`site ${site.name} to accept ${method}`, async () => {
    const { users } = await site.any.call<{ users: string[] }>('Auth/UserList');
    if (users.includes(name)) await site.any.call(method, { name, password });
  });
}

/** Every member must be running. */
export async function checkTenants(world: World): Promise<void> {
  for (const tenant of world.tenants) {
    const { name, home, expected = [] } = tenant;
    await checkLogins(world, tenant);
    if (home === undefined) continue;
    const actual = await world.eventually(`${name}'s data`, () => stateOf(world, tenant, home));
    const lost = expected.filter(fact => !actual.includes(fact)).join('; ');
    const found = actual.filter(fact => !expected.includes(fact)).join('; ');
    ok(
      lost === '',
      `outside the pair's scope, site ${home.name} has [${found}] instead of [${lost}]`,
    );
  }
}

export async function checkLogins(world: World, { name, home, users }: Tenant): Promise<void> {
  const served = world.isPromoted ? [world.primary] : world.sites;
  await world.eventually(`the users of ${name} to have their current passwords`, async () => {
    for (const site of home === undefined ? served : [home])
      for (const user of users) await assertLogin(site.any, user, name);
  });
}

async function assertLogin(member: Member, user: User, role: string): Promise<void> {
  const { name, password, withdrawn } = user;
  for (const old of withdrawn) {
    const who = password === undefined ? `the deleted user ${name}` : name;
    ok(!(await member.acceptsLogin(name, old)), `${member.name} accepts an old password of ${who}`);
  }
  if (password === undefined) return;
  ok(await member.acceptsLogin(name, password), `${member.name} rejects ${name}'s password`);
  const { roles } = await member.call<{ roles: string[] }>('Auth/UserGet', { name });
  ok(roles.join() === role, `${name} has the roles [${roles}] at ${member.name}`);
}

async function addRole(
  world: World,
  site: Site,
  name: string,
  roots: readonly string[],
): Promise<void> {
  await ensure(world, site, 'Auth/RoleAdd', { name });
  for (const root of roots) {
    const range = { key: Buffer.from(`${root}/`), range_end: Buffer.from(`${root}0`) };
    const perm = { permType: 'Readwrite', ...range };
    await ensure(world, site, 'Auth/RoleGrantPermission', { name, perm });
  }
}

/** Includes the neighbors of the pair's prefix, and the name that it has at the other cluster. */
function foreignKeys({ sites }: World, { name, home }: Tenant): string[] {
  const others = sites.filter(({ keyRoot }) => keyRoot !== home?.keyRoot);
  const neighbors = [`${home?.keyRoot}`, `${home?.keyRoot}0`];
  return [
    `/${name}/key`,
    `${COMMON}/key`,
    ...neighbors,
    ...others.map(each => `${each.keyRoot}/key`),
  ];
}

async function stateOf(world: World, tenant: Tenant, home: Site): Promise<string[]> {
  const state: string[] = [];
  for (const key of foreignKeys(world, tenant)) {
    const found = await home.any.get(key);
    state.push(`${key}=${found?.value} lease ${found?.lease} revision ${found?.mod_revision}`);
  }
  if (!world.conditions.auth) return state;
  const { roles } = await home.any.call<{ roles: string[] }>('Auth/RoleList');
  const own = home.name === 'a' ? [tenant.name, 'common'] : [tenant.name];
  for (const role of own.filter(each => roles.includes(each))) {
    const { perm } = await home.any.call<{ perm: { permType: string; key: Buffer }[] }>(
      'Auth/RoleGet',
      { role },
    );
    state.push(`role ${role}: ${perm.map(({ permType, key }) => `${permType} ${key}`)}`);
  }
  return state;
}
