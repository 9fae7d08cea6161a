import assert from 'node:assert';
import { untilAdopted } from './adoption.ts';
import type { Instance } from './instance.ts';
import { Operator } from './operator.ts';
import type { World } from './world.ts';

const LIMIT_MS = 60_000;

/** A member is down while a second instance enrols and takes over, and so knows no URL of it. */
export async function missMoveOfLeader(world: World): Promise<void> {
  world.populate({ sourceSize: 1, standbySize: 3, instances: 2, adopts: true });
  const operator = new Operator(world);
  const [first, second] = world.instances as [Instance, Instance];
  const lagging = world.dice.pick(world.clusters[1].members);
  second.isDisabled = true;
  assert(await untilAdopted(world), 'the adoption was refused');
  assert(await world.until(() => first.isReady, LIMIT_MS), 'the standby was not seeded');
  await world.sleep(3_000);
  lagging.crash();
  second.isDisabled = false;
  second.start();
  await world.sleep(15_000);
  world.invariants.allowsSnapshots = true;
  first.crash();
  assert(await world.until(() => second.status?.ha?.role === 'writer', LIMIT_MS), 'no takeover');
  await world.sleep(3_000);
  first.start();
  lagging.start();
  await operator.converge();
}
