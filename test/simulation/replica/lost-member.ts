import assert from 'node:assert';
import type { ModelMember } from '../etcd/member.ts';
import { Faults } from './faults.ts';
import { writesOf } from './invariants.ts';
import { Operator, RECOVERY_MS } from './operator.ts';
import { crashPointsOf, drawPlan } from './plan.ts';
import { BEGIN, startClients } from './schedule.ts';
import type { World } from './world.ts';

const FAULTS_MS = 8_000;
const PROBE_MS = 1_000;
const TRIGGER = /^(after |member elected|unsynced membership change)/;

/**
 * Runs an operation under faults, during which a member dies. Unlike in other schedules, it returns
 * only after the operation has ended, so that waiting for it is a failure.
 */
export async function loseMemberForGood(world: World): Promise<void> {
  const { dice, members, invariants } = world;
  const plan = {
    ...drawPlan(dice),
    sourceSize: 3,
    standbySize: dice.pick([3, 3, 4]),
    adopts: false,
  };
  const operation = dice.pick([
    'switchover',
    'aborted switchover',
    'failover',
    'takeover',
  ] as const);
  const operator = new Operator(world);
  world.populate(plan);
  await operator.converge();
  if (!plan.isIdle) startClients(world);
  invariants.allowsSnapshots = true;
  const faults = new Faults(world, operator, plan.faults);
  for (const point of dice.shuffled(crashPointsOf(operation)).slice(0, 1))
    faults.crashPoints.add(point);

  let lost: ModelMember | undefined;
  const lose = (): ModelMember => {
    world.listeners.delete(trigger);
    lost ??= removeMember(world);
    return lost;
  };
  const trigger = (event: string): void => {
    if (TRIGGER.test(event) && dice.chance(0.03)) world.console.after(dice.roll(30), lose);
  };
  world.listeners.add(trigger);
  world.note(`operation: ${operation}`);
  await BEGIN[operation]({ world, operator, faults });
  await world.sleep(FAULTS_MS);
  faults.stop();
  const member = lose();
  for (const deadlineMs = world.now + RECOVERY_MS; !(await isServing(world, operator));) {
    assert(world.now < deadlineMs, `the ${operation} does not end without ${member.name}`);
    await operator.finishWithoutSnapshot();
  }
  members.push(member);
  member.start();
  await operator.converge();
}

/** `Faults` restarts only the members that the world lists. */
function removeMember(world: World): ModelMember {
  const { dice, members } = world;
  const leaders = members.filter(({ leading }) => leading);
  const member = dice.pick([...members, ...leaders, ...leaders]);
  world.note('member lost', member);
  if (member.isUp) member.crash();
  members.splice(members.indexOf(member), 1);
  return member;
}

/** True if no operation is left, and a write reaches every member that should get it. */
async function isServing(world: World, operator: Operator): Promise<boolean> {
  const { dice, members, instances, invariants } = world;
  const atPrimary = members.filter(({ cluster }) => cluster === invariants.primary);
  const isPromoted = instances.some(({ status }) => status?.phase === 'promoted');
  const key = world.write(dice.pick(atPrimary));
  await world.sleep(PROBE_MS);
  const hasKey = ({ state }: ModelMember): boolean =>
    writesOf(state).some(each => each.key === key);
  return !operator.isBusy && (isPromoted ? atPrimary : members).every(hasKey);
}
