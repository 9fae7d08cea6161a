import { RELEASES } from '../etcd/cluster.ts';
import { ACCIDENTS, type AccidentName, AFTERMATH, GROUPS, REPLACEMENTS } from './accidents.ts';
import { OPERATIONS, type OperationName } from './operations.ts';
import { openStage, type Stage } from './stage.ts';
import type { World } from './world.ts';

/** How many kinds of accident a seed switches on in each group. Among few, the rare combinations are likely. */
const KINDS = [0, 1, 1, 2, 2];
const INCIDENTS = [1, 2, 2, 3];

const HISTORY = [
  ACCIDENTS['option removed from the file'],
  ACCIDENTS['option left in the file'],
  OPERATIONS['promotion of the copier'],
];

interface Incident {
  readonly accidents: readonly AccidentName[];
  readonly operation: OperationName | undefined;
  /** These meet the operator's first steps, such as a failback or a resync. */
  readonly later: readonly AccidentName[];
}

/** Sets up a pair, and takes it through a few incidents. After most, the operator has to recover it. */
export async function randomSchedule(world: World): Promise<void> {
  const incidents = drawIncidents(world);
  const release = world.dice.pick(Object.values(RELEASES));
  world.note(`etcd ${release}`);
  for (const cluster of world.clusters) cluster.release = release;
  const stage = await openStage(world);
  await stage.launch();
  // Months have passed since the set-up.
  for (const event of HISTORY) if (world.dice.chance(0.4)) await event(stage);
  for (const incident of incidents) {
    await world.sleep(world.dice.roll(10_000));
    const { accidents, operation, later } = incident;
    const { primary } = world;
    await suffer(stage, accidents, operation);
    for (const [name, accident] of world.primary === primary ? [] : Object.entries(AFTERMATH)) {
      if (!world.dice.chance(0.5)) continue;
      world.note(name);
      await accident(stage);
    }
    if (later.length > 0)
      await Promise.all([suffer(stage, later), stage.operator.takeFirstSteps()]);
    if (incident !== incidents.at(-1) && world.dice.chance(0.3)) continue;
    world.note('faults have stopped');
    await stage.operator.recover();
  }
}

function drawIncidents({ dice }: World): Incident[] {
  const kinds = GROUPS.flatMap(group =>
    dice.shuffled(Object.keys(group) as AccidentName[]).slice(0, dice.pick(KINDS)),
  );
  return Array.from({ length: dice.pick(INCIDENTS) }, () => {
    const all = withOneReplacement(dice.shuffled(kinds).filter(() => dice.chance(0.7)));
    const later = all.filter(name => !(name in REPLACEMENTS) && dice.chance(0.25));
    return {
      accidents: all.filter(name => !later.includes(name)),
      operation: dice.chance(0.5)
        ? dice.pick(Object.keys(OPERATIONS) as OperationName[])
        : undefined,
      later,
    };
  });
}

/** A second one would only undo the first, or leave no copy to protect. */
function withOneReplacement(accidents: readonly AccidentName[]): AccidentName[] {
  const first = accidents.find(name => name in REPLACEMENTS);
  return accidents.filter(name => name === first || !(name in REPLACEMENTS));
}

/** The accidents and the operation overlap. */
async function suffer(
  stage: Stage,
  accidents: readonly AccidentName[],
  operation?: OperationName,
): Promise<void> {
  const { world } = stage;
  const { dice } = world;
  const spreadMs = dice.pick([100, 3_000, 3_000, 15_000]);
  const soon = async (name: string, act: (stage: Stage) => unknown): Promise<void> => {
    await world.sleep(dice.roll(spreadMs));
    world.note(name);
    await act(stage);
  };
  await Promise.all([
    ...accidents.map(name => soon(name, ACCIDENTS[name])),
    operation && soon(operation, OPERATIONS[operation]),
  ]);
}
