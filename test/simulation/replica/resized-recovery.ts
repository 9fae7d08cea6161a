import assert from 'node:assert';
import { isVirtual } from '../../../src/base/model/virtual-members.ts';
import { standbyOnlyMarkIn } from '../../../src/replica/member-lists/promotion-mark.ts';
import { Operator } from './operator.ts';
import { insist, launch, STANDBY_ONLY } from './recovery.ts';
import { Resizer } from './resize.ts';
import type { World } from './world.ts';

/** Scenarios in which the real members change during a command that needs no instance. */
export const RESIZED_RECOVERY = {
  'standby-only-while-growing': async (world: World): Promise<void> => {
    const operator = new Operator(world);
    world.populate({ sourceSize: 1, standbySize: 3, instances: 1 });
    await operator.converge();
    const { active } = operator;
    const [source, standby] = world.clusters;
    active.crash();
    await world.sleep(3_000);
    world.invariants.promotionRequested(world.console, source);
    const { host } = launch(world, STANDBY_ONLY, standby.members);
    let growth: Promise<void> | undefined;
    let hasLostProgress = false;
    world.listeners.add((event, at) => {
      if (event === 'member elected') growth ??= new Resizer(world, standby).grow(false);
      const member = standby.members.find(each => each === at);
      const virtual = [...(member?.membership.members.values() ?? [])].filter(isVirtual);
      if (virtual.length !== 1 || !host.isUp) return;
      hasLostProgress = standbyOnlyMarkIn(virtual) === undefined;
      host.crash();
    });
    await world.until(() => !host.isUp, 30_000);
    await growth;
    assert(hasLostProgress, 'the addition has not changed the order of the removals');
    assert.equal(await insist(world, STANDBY_ONLY, standby), 'done');
    active.start();
    await operator.converge();
  },
};
