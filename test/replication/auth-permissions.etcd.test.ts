// @module-tag ci
// @module-tag data-safety

import type { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { seededRandom } from '../kit/load.ts';
import { atNight, firstRelease, nightlyTest } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import {
  canLogIn,
  clientOf,
  enableAuth,
  outgrowLog,
  ROOT_PASSWORD,
  readUsers,
  releasePairs,
  SYNCER_PASSWORD,
  shortLogFlags,
  startAuthPair,
} from './auth-helpers.ts';

const USERS = ['ann', 'ben', 'cat', 'dan'];
const ROLES = Array.from({ length: 12 }, (_, i) => `role-${i}`);
const KEYS = ['a', 'b', 'ba', 'c', 'd'];
const TYPES = ['Read', 'Write', 'Readwrite'] as const;
const pairs = await releasePairs(
  [
    ['3.4.23', '3.5.30'],
    ['3.6.14', '3.7.1'],
  ],
  [
    ['3.5.16', '3.5.30'],
    ['3.5.30', '3.6.14'],
  ],
);
/** How often etcd-syncer is killed while roles change. */
const KILLS = atNight('more-seeds', 8) ?? 4;
const same = await releasePairs([['3.5.30', '3.5.30']]);

const pick = <T>(random: () => number, from: readonly T[]): T =>
  from[Math.floor(random() * from.length)] as T;

/**
 * Makes one random change to users or roles, which may be invalid. Returns whether the source
 * accepted it.
 */
async function randomChange(root: Etcd3, random: () => number): Promise<boolean> {
  const [user, role, key] = [pick(random, USERS), pick(random, ROLES), pick(random, KEYS)];
  const name = role;
  // A single key, a range up to a later key, or a range to the end of the keyspace.
  const range_end = Buffer.from(pick(random, ['', `${key}z`, 'e', 'f', '\0']));
  const dice = random();
  try {
    if (dice < 0.55) {
      const perm = { permType: pick(random, TYPES), key: Buffer.from(key), range_end };
      await root.auth.roleGrantPermission({ name, perm });
    } else if (dice < 0.65) {
      const { perm } = await root.auth.roleGet({ role });
      const one = perm[Math.floor(random() * perm.length)];
      if (one !== undefined) {
        await root.auth.roleRevokePermission({ role, key: one.key, range_end: one.range_end });
      }
    } else if (dice < 0.72) await root.auth.roleAdd({ name });
    else if (dice < 0.74) await root.auth.roleDelete({ role });
    else if (dice < 0.8) await root.auth.userAdd({ name: user, password: passwordOf(user) });
    else if (dice < 0.82) await root.auth.userDelete({ name: user });
    else if (dice < 0.94) await root.auth.userGrantRole({ user, role });
    else await root.auth.userRevokeRole({ name: user, role });
    return true;
  } catch {
    return false;
  }
}

const passwordOf = (user: string): string => `secret-of-${user}`;

/**
 * Probes what a user may do with single keys and with ranges. The writes are in a branch that is
 * never taken, but etcd still checks their permissions.
 */
async function probeAccess(client: Etcd3): Promise<string[]> {
  const answers: string[] = [];
  const probe = async (what: string, attempt: () => Promise<unknown>): Promise<void> => {
    await until(async () => {
      try {
        await attempt();
        answers.push(`${what}: yes`);
      } catch (error) {
        // The token predates the last auth change.
        if (String(error).includes('revision of auth store is old')) return false;
        if (!String(error).includes('permission denied')) throw error;
        answers.push(`${what}: no`);
      }
      return true;
    }, `an answer to ${what}`);
  };
  for (const name of KEYS) {
    const key = Buffer.from(name);
    for (const end of ['', `${name}z`, 'e', '\0']) {
      const range_end = Buffer.from(end);
      await probe(`read ${name}-${end}`, () => client.kv.range({ key, range_end }));
      const failure = [{ request_delete_range: { key, range_end } }];
      await probe(`delete ${name}-${end}`, () => client.kv.txn({ failure }));
    }
    const failure = [{ request_put: { key, value: key } }];
    await probe(`put ${name}`, () => client.kv.txn({ failure }));
  }
  return answers;
}

/**
 * Sets each user's probe password at this cluster only. The log of a 3.4 source does not reveal its
 * passwords.
 */
async function giveProbePasswords(admin: Etcd3): Promise<readonly string[]> {
  const { users } = await admin.auth.userList();
  const existing = USERS.filter(name => users.includes(name));
  for (const name of existing) {
    await admin.auth.userChangePassword({ name, password: passwordOf(name) });
  }
  return existing;
}

async function probeAllUsers(cluster: EtcdCluster, users: readonly string[]): Promise<string[]> {
  const lines: string[] = [];
  for (const user of users) {
    const client = clientOf(cluster.endpoints, user, passwordOf(user));
    lines.push(...(await probeAccess(client)).map(line => `${user} may ${line}`));
    client.close();
  }
  return lines;
}

async function waitForDestination(pair: Awaited<ReturnType<typeof startAuthPair>>, root: Etcd3) {
  const key = `mark-${Date.now()}`;
  await root.put(key).value('1');
  const syncerClient = clientOf(pair.destination.endpoints, 'syncer', SYNCER_PASSWORD);
  try {
    await until(
      async () => {
        try {
          return (await syncerClient.get(key).string()) === '1';
        } catch (error) {
          // Users changed during the request, or auth is not yet enabled at the destination.
          if (/revision of auth store is old|authentication is not enabled/.test(String(error))) {
            return false;
          }
          throw error;
        }
      },
      'the destination to catch up',
      180_000,
    );
  } finally {
    syncerClient.close();
  }
}

describe.each(firstRelease(pairs))('rights, %s', (_, source, destination) => {
  test('after random changes, permissions are listed in the same order and give every user the same access', async () => {
    await using pair = await startAuthPair(source, destination);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const root = await enableAuth(pair);
    const random = seededRandom(11);
    for (const name of USERS) await root.auth.userAdd({ name, password: passwordOf(name) });
    for (const name of ROLES) await root.auth.roleAdd({ name });
    let accepted = 0;
    for (let i = 0; i < 220; i += 1) if (await randomChange(root, random)) accepted += 1;
    expect(accepted).toBeGreaterThan(100);
    await waitForDestination(pair, root);
    const syncerClient = clientOf(pair.destination.endpoints, 'syncer', SYNCER_PASSWORD);
    // With more than 12 permissions, a 3.4 member's order depends on the Go version it was built
    // with. Such roles are reported as held.
    const held = (await pair.syncer.status()).auth_held.map(({ subject }) => subject);
    const unsure = source.line === '3.4' ? held.filter(subject => subject.startsWith('role:')) : [];
    const isSure = (line: string) =>
      !unsure.some(role => line.startsWith(`${role.replace(':', ' ')}:`));
    const [expectedLists, lists] = [
      await readUsers(root),
      await readUsers(syncerClient, ['syncer']),
    ];
    expect(lists.filter(isSure)).toEqual(expectedLists.filter(isSure));
    expect(expectedLists.filter(isSure).length).toBeGreaterThan(8);
    await pair.syncer.kill('SIGTERM');
    const users: string[] = [];
    for (const name of await giveProbePasswords(root)) {
      const { roles } = await root.auth.userGet({ name });
      if (!roles.some(role => unsure.includes(`role:${role}`))) users.push(name);
    }
    await giveProbePasswords(syncerClient);
    const expected = await probeAllUsers(pair.source, users);
    expect(await probeAllUsers(pair.destination, users)).toEqual(expected);
    expect(expected.filter(line => line.endsWith('yes')).length).toBeGreaterThan(5);
    expect(expected.filter(line => line.endsWith('no')).length).toBeGreaterThan(5);
    syncerClient.close();
    root.close();
  });
});

describe.each(same)('changes of users and roles under faults, %s', (_, source, destination) => {
  nightlyTest('variant')(
    'users, roles and permissions match exactly after repeated SIGKILLs',
    async () => {
      await using pair = await startAuthPair(source, destination);
      pair.syncer.start();
      await pair.syncer.caughtUp();
      const root = await enableAuth(pair);
      const random = seededRandom(23);
      for (const name of USERS) await root.auth.userAdd({ name, password: passwordOf(name) });
      let stopped = false;
      const changing = (async () => {
        while (!stopped) await randomChange(root, random);
      })();
      for (let kills = 0; kills < KILLS; kills += 1) {
        await new Promise(resolve => setTimeout(resolve, 300 + random() * 900));
        await pair.syncer.kill('SIGKILL');
        pair.syncer.start();
      }
      stopped = true;
      await changing;
      await waitForDestination(pair, root);
      const syncerClient = clientOf(pair.destination.endpoints, 'syncer', SYNCER_PASSWORD);
      const expected = await readUsers(root);
      const found = await readUsers(syncerClient, ['syncer']);
      expect(found).toEqual(expected);
      const { auth_held: held } = await pair.syncer.status();
      expect(held.filter(({ what }) => !what.includes('more than 12'))).toEqual([]);
      for (const name of (await root.auth.userList()).users) {
        if (USERS.includes(name))
          expect(await canLogIn(syncerClient, name, passwordOf(name))).toBe(true);
      }
      syncerClient.close();
      root.close();
    },
  );

  test('a snapshot removes deleted users and roles, and updates the others', async () => {
    await using pair = await startAuthPair(source, destination, shortLogFlags(source));
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const root = await enableAuth(pair);
    const random = seededRandom(31);
    for (const name of USERS) await root.auth.userAdd({ name, password: passwordOf(name) });
    for (let i = 0; i < 60; i += 1) await randomChange(root, random);
    await waitForDestination(pair, root);
    await pair.syncer.kill('SIGTERM');
    for (let i = 0; i < 60; i += 1) await randomChange(root, random);
    await root.auth.userAdd({ name: 'gone', password: 'x' }).catch(() => undefined);
    await root.auth.userDelete({ name: 'gone' });
    await root.auth.userDelete({ name: 'ann' }).catch(() => undefined);
    const [member] = pair.source.members;
    await member?.stop();
    member?.start();
    await pair.source.ready();
    const again = clientOf(pair.source.endpoints, 'root', ROOT_PASSWORD);
    await outgrowLog(again, source);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await waitForDestination(pair, again);
    expect(pair.syncer.output).toContain('"msg":"seeded"');
    const syncerClient = clientOf(pair.destination.endpoints, 'syncer', SYNCER_PASSWORD);
    const distinct = (lines: readonly string[]) =>
      lines.map(line => [...new Set(line.split(', '))].sort().join(', '));
    expect(distinct(await readUsers(syncerClient, ['syncer']))).toEqual(
      distinct(await readUsers(again)),
    );
    for (const client of [syncerClient, root, again]) client.close();
  });
});
