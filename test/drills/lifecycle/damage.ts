import { ok } from 'node:assert/strict';
import { freePort } from '../../kit/ports.ts';
import { isShared } from './action.ts';
import { describe } from './checks.ts';
import { TRIAL_VALUE } from './clients.ts';
import { checkFailoverAnswer } from './failover-answer.ts';
import { ROOT, type StoredKey } from './member.ts';
import { ensure } from './procedures.ts';
import { REGISTRATION } from './registration.ts';
import { writeUntilReceived } from './rehearsal.ts';
import { leaseOf } from './tenants.ts';
import { TEST_ROLE, TEST_USER } from './test-cleanup.ts';
import type { World } from './world.ts';

/* What a careless test does to a rehearsing standby. It spares only the data of other tenants. */

const OWN_KEYS = rangeOf('__etcd_syncer__');
const ALL_KEYS = { key: Buffer.from([0]), range_end: Buffer.from([0]) };
const FILLER = TRIAL_VALUE.padEnd(1024 ** 2);
const OTHER_PASSWORD = 'known-only-to-the-test';

export const DAMAGE = {
  none: async () => undefined,
  'delete-all': deleteAll,
  overwrite: overwriteOwnKeys,
  quota: fillQuota,
  compact,
  learner: addLearner,
  revoke: revokeLeases,
  users: addUsers,
  lockout: lockOutAndRepair,
} satisfies Record<string, (world: World) => Promise<void>>;

export type Damage = keyof typeof DAMAGE;

async function deleteAll(world: World): Promise<void> {
  const { standby, conditions } = world;
  for (const range of isShared(conditions) ? [rangeOf(standby.keyRoot), OWN_KEYS] : [ALL_KEYS])
    await ensure(world, standby, 'KV/DeleteRange', range);
}

async function overwriteOwnKeys(world: World): Promise<void> {
  const member = world.standby.any;
  await repeatUnless(world, 'space exceeded', "etcd-syncer's keys to be overwritten", async () => {
    const { kvs } = await member.call<{ kvs: StoredKey[] }>('KV/Range', OWN_KEYS);
    for (const { key } of kvs)
      await member.call('KV/Put', { key, value: Buffer.from(TRIAL_VALUE) });
  });
}

async function fillQuota(world: World): Promise<void> {
  await repeatUnless(world, 'space exceeded', "the standby's quota to fill", async () => {
    for (let i = 0; ; i += 1) await world.standby.any.put(`/trial/filler/${i}`, FILLER);
  });
}

async function compact(world: World): Promise<void> {
  const member = world.standby.any;
  await repeatUnless(world, 'has been compacted', 'the standby to compact', async () => {
    await member.call('KV/Compact', { revision: await member.revision() });
  });
}

/** It never starts. */
async function addLearner(world: World): Promise<void> {
  const peerURLs = [`http://127.0.0.1:${await freePort()}`];
  await ensure(world, world.standby, 'Cluster/MemberAdd', { peerURLs, isLearner: true });
}

async function revokeLeases(world: World): Promise<void> {
  const member = world.standby.any;
  const spared = [REGISTRATION.ID, ...world.tenants.map(tenant => leaseOf(world, tenant))];
  await world.eventually("the standby's leases to be revoked", async () => {
    const { leases } = await member.call<{ leases: { ID: string }[] }>('Lease/LeaseLeases');
    for (const { ID } of leases)
      if (!spared.includes(ID)) await member.call('Lease/LeaseRevoke', { ID });
  });
}

async function addUsers(world: World): Promise<void> {
  const { standby } = world;
  const perm = { permType: 'Readwrite', ...rangeOf(standby.keyRoot) };
  await ensure(world, standby, 'Auth/RoleAdd', { name: TEST_ROLE });
  await ensure(world, standby, 'Auth/RoleGrantPermission', { name: TEST_ROLE, perm });
  await ensure(world, standby, 'Auth/UserAdd', { name: TEST_USER, password: OTHER_PASSWORD });
  await ensure(world, standby, 'Auth/UserGrantRole', { user: TEST_USER, role: TEST_ROLE });
}

/** Changes root's password, or enables auth. The operator reverts that once `status` asks for it. */
async function lockOutAndRepair(world: World): Promise<void> {
  const { standby, conditions } = world;
  const { name } = ROOT;
  for (const member of standby.members) member.otherPassword = OTHER_PASSWORD;
  if (conditions.auth) {
    await ensure(world, standby, 'Auth/UserChangePassword', { name, password: OTHER_PASSWORD });
  } else {
    await ensure(world, standby, 'Auth/UserAdd', { name, password: OTHER_PASSWORD });
    await ensure(world, standby, 'Auth/UserGrantRole', { user: name, role: 'root' });
    await ensure(world, standby, 'Auth/AuthEnable', {});
  }
  await world.eventually('status to ask for the login', async () => {
    const status = (await world.observe())[0]?.status;
    const remedy = conditions.auth ? /passw/ : /(disable|reverse the test's change to) auth/;
    ok(status?.verdict?.state === 'bad', describe(status));
    ok(remedy.test(JSON.stringify(status.verdict)), describe(status));
  });
  await writeUntilReceived(world);
  await checkFailoverAnswer(world);
  if (conditions.auth) await ensure(world, standby, 'Auth/UserChangePassword', ROOT);
  else {
    await ensure(world, standby, 'Auth/AuthDisable', {});
    await repeatUnless(world, 'not found', 'root to be deleted', async () => {
      await standby.any.call('Auth/UserDelete', { name });
    });
  }
  for (const member of standby.members) member.otherPassword = undefined;
}

/** Repeats the requests until they succeed, or etcd gives this refusal. */
async function repeatUnless(
  world: World,
  refusal: string,
  what: string,
  send: () => Promise<void>,
): Promise<void> {
  await world.eventually(what, () =>
    send().catch((error: unknown) => {
      if (!String(error).includes(refusal)) throw error;
    }),
  );
}

function rangeOf(root: string): { key: Buffer; range_end: Buffer } {
  return { key: Buffer.from(`${root}/`), range_end: Buffer.from(`${root}0`) };
}
