import assert from 'node:assert';
import { Faults } from './faults.ts';
import type { Instance } from './instance.ts';
import { Operator } from './operator.ts';
import { rehearse } from './rehearsal.ts';
import { ALONE_MS, setAbsent } from './sleeper.ts';
import type { World } from './world.ts';

/** Scenarios in which each of two instances begins an undo while the other is down. */
export const RIVAL_UNDOS = {
  'rival-undos-of-failover': async (world: World): Promise<void> => {
    const { operator, first } = await setUp(world);
    assert(await operator.failOver(first), 'the failover was refused');
    const isPromoted = (): boolean =>
      world.instances.every(({ status }) => status?.phase === 'promoted');
    assert(await world.until(isPromoted, ALONE_MS), 'no failover');
    operator.undoesPromotions = true;
    await undoInTurn(world, operator, first);
  },

  'rival-undos-of-rehearsal': async (world: World): Promise<void> => {
    const { operator, first } = await setUp(world);
    const faults = new Faults(world, operator, []);
    assert(await rehearse({ world, operator, faults }), 'the rehearsal was refused');
    await undoInTurn(world, operator, first);
  },
};

async function setUp(world: World): Promise<{ operator: Operator; first: Instance }> {
  const operator = new Operator(world);
  world.populate({ sourceSize: 1, standbySize: 3, instances: 2 });
  await operator.converge();
  return { operator, first: operator.active };
}

/** `first` gives up an undo that has changed nothing, which makes its record outrank the other's. */
async function undoInTurn(world: World, operator: Operator, first: Instance): Promise<void> {
  const second = world.instances.find(each => each !== first);
  assert(second, 'it needs two instances');
  const crashInUndo = async (instance: Instance, step: string): Promise<void> => {
    await world.sleep(ALONE_MS);
    world.once(`after undo ${step}`, instance, () => setAbsent(instance, true));
    await operator.undo(instance);
    assert(await world.until(() => !instance.isUp, ALONE_MS), `the undo did not reach ${step}`);
  };
  await crashInUndo(first, 'adopting');
  await crashInUndo(second, world.dice.pick(['fencing', 'saving', 'seeding']));
  setAbsent(first, false);
  await world.sleep(5_000);
  setAbsent(second, false);
  await operator.converge();
}
