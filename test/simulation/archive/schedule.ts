import { GROUPS, REPLACEMENTS } from '../world/accidents.ts';
import type { Action } from '../world/actions.ts';
import { OPERATIONS } from '../world/operations.ts';
import { openStage, type Stage } from '../world/stage.ts';
import type { World } from '../world/world.ts';
import { AROUND_THE_ARCHIVE, OF_THE_STORE } from './accidents.ts';

type Named = readonly [name: string, act: (stage: Stage) => unknown];

const INCIDENTS = [2, 3];
/** Only a proof can notice the first, as a script shows. The others concern the standby. */
const LEFT_OUT = ['member lacks writes', 'writes at the standby', 'option left in the file'];
const { failover, switchover, rehearsal } = OPERATIONS;
const PAIR_OPERATIONS: Record<string, Action> = {
  ...{ failover, switchover, rehearsal },
  'failover in a partition': OPERATIONS['failover in a partition'],
};

/** Takes a service with an archive through a few incidents, and audits the archive after each. */
export async function archiveSchedule(world: World): Promise<void> {
  const { dice, setup } = world;
  const some = (group: object, counts: readonly number[]): Named[] =>
    dice
      .shuffled(Object.entries(group).filter(([name]) => !LEFT_OUT.includes(name)))
      .slice(0, dice.pick(counts));
  const incidents = Array.from({ length: dice.pick(INCIDENTS) }, () => [
    ...some(OF_THE_STORE, [0, 1, 1, 2]),
    ...some(AROUND_THE_ARCHIVE, [0, 1, 1, 2]),
    ...GROUPS.flatMap(group => some(group, [0, 0, group === REPLACEMENTS ? 0 : 1, 1])),
    ...some(setup.archive?.hasStandby ? PAIR_OPERATIONS : {}, [0, 1, 1]),
  ]);
  const stage = await openStage(world);
  stage.clients.vary();
  await stage.launch();
  for (const incident of incidents) {
    const spreadMs = dice.pick([100, 3_000, 15_000]);
    const soon = async ([name, act]: Named): Promise<void> => {
      await world.sleep(dice.roll(spreadMs));
      world.note(name);
      await act(stage);
    };
    await Promise.all(incident.map(soon));
    world.note('faults have stopped');
    await stage.recover();
  }
}
