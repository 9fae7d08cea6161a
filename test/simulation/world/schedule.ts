import type { Dice } from '../../oracle/dice.ts';
import { RELEASES } from '../etcd/cluster.ts';
import { ACCIDENTS, type AccidentName, AFTERMATH, GROUPS, REPLACEMENTS } from './accidents.ts';
import { OPERATIONS, type OperationName } from './operations.ts';
import type { Setup } from './setup.ts';
import { openStage, type Stage } from './stage.ts';
import type { World } from './world.ts';

/** How many kinds of accident a seed switches on in each group. Among few, the rare combinations are likely. */
const KINDS = [0, 1, 1, 2, 2];
const INCIDENTS = [2, 3, 3, 4];
/** The share of incidents without an accident. Their operation succeeds, and leaves its records to the next. */
const CALM_SHARE = 0.35;
const LONG_REHEARSAL_SHARE = 0.2;
/** The others have the weight 1. */
const OPERATION_WEIGHTS: Partial<Record<OperationName, number>> = {
  failover: 2,
  'failover in a partition': 2,
  switchover: 3,
  rehearsal: 3,
};
/** The outcomes that count as a completed operation. */
const COMPLETIONS = ['promote', 'switchover', 'rehearse', 'failback', 'resync', 'adopt', 'undo'];

const HISTORY = [
  ACCIDENTS['option removed from the file'],
  ACCIDENTS['option left in the file'],
  OPERATIONS['promotion of the copier'],
];

interface Incident {
  readonly accidents: readonly AccidentName[];
  readonly operation: OperationName | undefined;
  /** False if the accidents meet the state that the operation leaves, such as a rehearsal. */
  readonly overlaps: boolean;
  /** These meet the operator's first steps, such as a failback or a resync. */
  readonly later: readonly AccidentName[];
  /** False if the next incident comes before the operator has recovered the pair. */
  readonly isRecovered: boolean;
}

/** Sets up a pair, and takes it through a few incidents. After most, the operator has to recover it. */
export async function randomSchedule(world: World): Promise<void> {
  const incidents = drawIncidents(world);
  const release = world.dice.pick(Object.values(RELEASES));
  world.note(`etcd ${release}`);
  for (const cluster of world.clusters) cluster.release = release;
  const stage = await openStage(world);
  const { operator } = stage;
  stage.clients.vary();
  await stage.launch();
  operator.isCalm = true;
  // Months have passed since the set-up.
  for (const event of HISTORY) if (world.dice.chance(0.4)) await event(stage);
  for (const incident of incidents) {
    await world.sleep(world.dice.roll(6_000));
    await goThrough(stage, incident);
    const isLast = incident === incidents.at(-1);
    if (!(isLast || incident.isRecovered)) continue;
    world.note('faults have stopped');
    operator.isCalm = true;
    await operator.recover();
    // A save may also wait until after the next incident.
    if (isLast || world.dice.chance(0.7)) await putSavesBack(stage);
  }
  const completed = COMPLETIONS.reduce(
    (sum, name) => sum + (world.counts.get(`${name}: 0`) ?? 0),
    0,
  );
  world.note(`run with ${completed < 6 ? completed : '6 or more'} completed operations`);
}

async function goThrough(stage: Stage, incident: Incident): Promise<void> {
  const { world, operator } = stage;
  const { accidents, operation, overlaps, later } = incident;
  const { primary } = world;
  if (!overlaps) await suffer(stage, [], operation);
  await suffer(stage, accidents, overlaps ? operation : undefined);
  for (const [name, accident] of world.primary === primary ? [] : Object.entries(AFTERMATH)) {
    if (!world.dice.chance(0.5)) continue;
    world.note(name);
    await accident(stage);
  }
  if (later.length > 0) await Promise.all([suffer(stage, later), operator.takeFirstSteps()]);
}

/** The clients have been using the new primary for a while by then. */
async function putSavesBack({ world, clients, operator }: Stage): Promise<void> {
  if (!operator.knowsSaves) return;
  for (let left = world.dice.pick([0, 5, 20]); left > 0; left -= 1) await clients.write();
  if (world.dice.chance(0.3)) await clients.compact();
  await operator.putSavesBack();
  await operator.recover();
}

function drawIncidents({ dice, setup }: World): Incident[] {
  const kinds = GROUPS.flatMap(group =>
    dice.shuffled(Object.keys(group) as AccidentName[]).slice(0, dice.pick(KINDS)),
  );
  const operations = (Object.keys(OPERATIONS) as OperationName[]).map(
    name => [OPERATION_WEIGHTS[name] ?? 1, name] as const,
  );
  const draw = (): Incident => {
    const share = dice.chance(CALM_SHARE) ? 0 : 0.8;
    const all = withOneReplacement(dice.shuffled(kinds).filter(() => dice.chance(share)));
    const later = all.filter(name => !(name in REPLACEMENTS) && dice.chance(0.25));
    return {
      accidents: all.filter(name => !later.includes(name)),
      operation: all.length === 0 || dice.chance(0.6) ? dice.weighted(operations) : undefined,
      overlaps: dice.chance(0.5),
      later,
      isRecovered: dice.chance(0.8),
    };
  };
  const incidents = Array.from({ length: dice.pick(INCIDENTS) }, draw);
  if (!dice.chance(LONG_REHEARSAL_SHARE)) return incidents;
  return [...incidents.slice(2), ...drawLongRehearsal(dice, setup)];
}

/** A rehearsal lasts for hours, so one accident after the other may meet it. The last one loses data. */
function drawLongRehearsal(dice: Dice, { instances }: Setup): Incident[] {
  const oneOf = (group: object): AccidentName => dice.pick(Object.keys(group) as AccidentName[]);
  const earlier = GROUPS.filter(group => group !== REPLACEMENTS && dice.chance(0.4)).map(oneOf);
  if (instances > 1) earlier.push('machines rebooted in turn');
  // A forced cluster is the hardest to tell from one that has lost nothing.
  const last = dice.chance(0.4) ? 'forced from an older disk' : oneOf(REPLACEMENTS);
  const alone = { operation: undefined, overlaps: false, later: [], isRecovered: false };
  return [
    { ...alone, accidents: [], operation: 'rehearsal' },
    ...[...dice.shuffled(earlier), last].map(name => ({ ...alone, accidents: [name] })),
  ];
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
  if (accidents.length > 0) stage.operator.isCalm = false;
  const spreadMs = accidents.length === 0 ? 1 : dice.pick([100, 3_000, 3_000, 15_000]);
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
