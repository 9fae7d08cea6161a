import assert from 'node:assert';
import { RESET_REVISIONS } from '../../../src/replica/core/skip-revisions.ts';
import type { Instance } from './instance.ts';
import { Operator } from './operator.ts';
import type { World } from './world.ts';

/** Scenarios that interrupt a failover between saving and sending the snapshot that cancels watches. */
export const WATCH_RESET = {
  'reset-after-restart': async (world: World): Promise<void> => {
    await interruptFailover(world, () => restartStandby(world));
    assert.equal(world.countOf('standby-only done'), 0);
  },

  'reset-after-takeover': async (world: World): Promise<void> => {
    await interruptFailover(world, active => loseInstance(world, active));
    assert.equal(world.countOf('standby-only done'), 0);
  },

  'reset-after-takeover-and-restart': async (world: World): Promise<void> => {
    await interruptFailover(world, active => {
      loseInstance(world, active);
      restartStandby(world);
    });
    assert.equal(world.countOf('standby-only done'), 1);
  },
};

function restartStandby(world: World): void {
  for (const member of world.clusters[1].members) {
    member.crash();
    world.console.after(100, () => member.start());
  }
}

function loseInstance(world: World, instance: Instance): void {
  instance.crash();
  world.console.after(10_000, () => instance.isUp || instance.start());
}

async function interruptFailover(world: World, strike: (active: Instance) => void): Promise<void> {
  const operator = new Operator(world);
  const [, standby] = world.clusters;
  world.populate({ sourceSize: 1, standbySize: world.dice.pick([1, 3]), instances: 2 });
  await operator.converge();
  standby.hasWatches = true;
  const { active } = operator;
  const passive = world.dice.pick(world.instances.filter(each => each !== active));
  world.once('after a snapshot', active, () =>
    world.once('after an ended standby.json', passive, () => strike(active)),
  );
  assert(await operator.failOver(active), 'the failover was refused');
  await operator.converge();
  for (const { state } of standby.members)
    assert(state.store.compacted > RESET_REVISIONS, 'the watches were not cancelled');
}
