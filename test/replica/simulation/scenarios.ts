import assert from 'node:assert';
import { Operator } from './operator.ts';
import type { World } from './world.ts';

/** Scripts for orders of events that random schedules rarely produce, or cannot judge. */
export const SCENARIOS = {
  /** Without faults, every request is accepted, and a switchover needs no snapshot. */
  'no-faults': async (world: World): Promise<void> => {
    const { dice, invariants } = world;
    const operator = new Operator(world);
    const [sourceSize, standbySize] = [dice.pick([1, 3]), dice.pick([1, 3])];
    world.populate({ sourceSize, standbySize, instances: world.seed % 2 === 0 ? 2 : 1 });
    await operator.converge();
    invariants.allowsSnapshots = false;
    for (const request of ['switchOver', 'switchOver', 'failOver', 'switchOver'] as const) {
      const { primary } = invariants;
      assert(await operator[request](), `${request} was refused`);
      await waitFor(world, 'the other cluster to lead', () => invariants.primary !== primary);
      await operator.converge();
    }
  },
};

export type ScenarioName = keyof typeof SCENARIOS;

async function waitFor(world: World, what: string, isDone: () => boolean): Promise<void> {
  assert(await world.until(isDone, 30_000), `timed out waiting for ${what}`);
}
