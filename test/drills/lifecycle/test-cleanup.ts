import { ok } from 'node:assert/strict';
import { isShared } from './action.ts';
import { describe, isGreen } from './checks.ts';
import { TRIAL_VALUE } from './clients.ts';
import { removeListed } from './procedures.ts';
import { succeed } from './reverse.ts';
import type { Site } from './site.ts';
import type { Test, World } from './world.ts';

/* What must be true of a test's data after the undo or the failover, and what the operator does then. */

export const TEST_USER = 'user-of-the-test';
export const TEST_ROLE = 'role-of-the-test';
const LATE_KEY = '/trial/late';

/** Call this once the faults have ended. */
export async function cleanUpAfterTest(world: World): Promise<void> {
  const { test } = world.episode;
  if (test === undefined) return;
  const isUndone = test.site === world.standby;
  if (isUndone && test.outlastsUndo) await writeLate(world);
  await world.clients.stopTrial();
  if (test.damage.size > 0) {
    if (isUndone) await checkSourceUntouched(world);
    await world.eventually("the test's data to be gone or reported", () =>
      assertReported(world, test),
    );
    await removeLeftovers(world, test);
  }
  if (isUndone) await succeed(world, ['rehearse', '--confirm-cleanup', '--yes']);
  world.episode.test = undefined;
}

/** Writes once replication works again. A mirror's standby accepts that, and a replica must not. */
async function writeLate(world: World): Promise<void> {
  const { primary, standby, clients } = world;
  const key = await world.eventually('a write', () => clients.write(primary.any));
  await world.eventually('the write to reach the standby', async () =>
    ok(await standby.any.get(standby.keyRoot + key), 'it has not'),
  );
  if (!world.isReplica) {
    await world.eventually('a late write', () => standby.any.put(LATE_KEY, TRIAL_VALUE));
    return;
  }
  const writes = await Promise.allSettled(standby.members.map(at => at.put(LATE_KEY, TRIAL_VALUE)));
  ok(
    writes.every(({ status }) => status === 'rejected'),
    "the standby accepts the test's writes after the undo",
  );
}

async function checkSourceUntouched(world: World): Promise<void> {
  const leaked = await world.eventually("the primary's data", () => findTestData(world.primary));
  ok(leaked.length === 0, `the test has reached the primary: ${leaked}`);
}

async function assertReported(world: World, { site }: Test): Promise<void> {
  const status = (await world.observe())[0]?.status;
  const warning = status === undefined || isGreen(status) ? '' : JSON.stringify(status.verdict);
  // At a shared cluster they may be another tenant's, and a primary's verdict is about other things.
  const excused =
    site === world.primary && isShared(world.conditions) ? [TEST_USER, TEST_ROLE] : [];
  const unreported = (await findTestData(site)).filter(
    name => !(excused.includes(name) || warning.includes(name)),
  );
  ok(unreported.length === 0, `site ${site.name} has ${unreported}, but is ${describe(status)}`);
}

/** A mirror does not manage its standby's members. */
async function removeLeftovers(world: World, { site, damage }: Test): Promise<void> {
  if (world.isReplica) return;
  if (damage.has('learner')) await removeListed(world, site, ({ isLearner }) => isLearner === true);
  await world.eventually("the test's data to be deleted", async () => {
    for (const name of await findTestData(site)) {
      if (name === TEST_USER) await site.any.call('Auth/UserDelete', { name });
      else if (name === TEST_ROLE) await site.any.call('Auth/RoleDelete', { role: name });
      else await site.any.delete(name);
    }
  });
}

/** Returns the names of the test's keys, user and role. */
async function findTestData({ any: member }: Site): Promise<string[]> {
  const keys = (await member.keys()).filter(({ value }) => String(value).trim() === TRIAL_VALUE);
  const { users } = await member.call<{ users: string[] }>('Auth/UserList');
  const { roles } = await member.call<{ roles: string[] }>('Auth/RoleList');
  return [
    ...keys.map(({ key }) => String(key)),
    ...[...users, ...roles].filter(name => name === TEST_USER || name === TEST_ROLE),
  ];
}
