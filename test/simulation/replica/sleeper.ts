import assert from 'node:assert';
import { suggestedCommands } from '../../kit/suggested-commands.ts';
import { type Instance, recordOn } from './instance.ts';
import { writesOf } from './invariants.ts';
import { RECOVERY_MS } from './operator.ts';
import { rehearse, undoUpTo } from './rehearsal.ts';
import type { Stage } from './schedule.ts';
import type { Cluster } from './world.ts';

/** Long enough for a takeover, and for any operation that the instance begins. */
export const ALONE_MS = 15_000;
const CATCH_UP_MS = 3_000;

export const SLEEP_POINTS = ['rehearsal', 'undo', 'own undo', 'failover', 'replication'] as const;
const LAST_POINTS = ['failover', 'failover', 'rehearsal', 'replication'] as const;
export type SleepPoint = (typeof SLEEP_POINTS)[number];

/**
 * One of two instances is down while the other takes the pair through several operations. It returns
 * alone, and the operator runs a command that its status suggests. The primary must keep its data.
 */
export async function sleepThroughOperations(
  stage: Stage,
  point: SleepPoint,
  last: SleepPoint = stage.world.dice.pick(LAST_POINTS),
): Promise<void> {
  const { world, operator, faults } = stage;
  const { dice, instances, invariants } = world;
  faults.stop();
  await operator.converge();
  await reach(stage, point);
  const sleeper = point === 'own undo' ? operator.active : dice.pick(instances);
  const other = instances.find(each => each !== sleeper);
  assert(other, 'it needs two instances');
  world.note(`asleep during ${point}`, sleeper);
  setAbsent(sleeper, true);
  operator.undoesPromotions = true;
  await operator.converge();
  if (dice.chance(0.3)) {
    await reach(stage, dice.pick(['rehearsal', 'failover'] as const));
    operator.undoesPromotions = true;
    await operator.converge();
  }
  await reach(stage, last);
  const { primary } = invariants;
  const key = await writeAt(stage, primary);

  setAbsent(other, true);
  const learners = learnersIn(world.clusters);
  invariants.allowsRefusals = true;
  invariants.sleeper = sleeper;
  setAbsent(sleeper, false);
  await world.sleep(ALONE_MS);
  const { status } = sleeper;
  if (last === 'failover' || status?.outdated !== undefined) {
    const isKnown = (id: bigint): boolean => learners.includes(id);
    assert(learnersIn(world.clusters).every(isKnown), `${sleeper.name} has added a learner`);
  }
  // The undo of the current rehearsal is no repeated step, so the invariants must follow it.
  if (last === 'rehearsal' && status?.phase === 'rehearsing') invariants.sleeper = undefined;
  // The other instance's last message may have arrived after the sleeper's start.
  const [own, current] = [sleeper, other].map(({ disk }) => recordOn(disk).undo?.rehearsal);
  const isInformed = last === 'rehearsal' && own?.startedMs === current?.startedMs;
  const commands = suggestedCommands(status);
  if (commands.length > 0) await operator.obey(sleeper, dice.pick(commands));
  // The guard must also hold against an operator who does not ask `status`.
  else if (status?.outdated !== undefined)
    assert(!(await operator.undo(sleeper)), `${sleeper.name} has begun an outdated undo`);
  await world.sleep(ALONE_MS);
  assert(hasKey(primary, key), `${sleeper.name} has rolled the primary back`);
  await writeAt(stage, primary);
  // A standby with the virtual members of a known undo does not show whether its seeding has ended.
  // Repeating that undo costs only a snapshot.
  const mayBeUnfinished = last === 'replication' && status?.undo?.step === 'seeding';
  if ((point === 'rehearsal' || point.endsWith('undo')) && !mayBeUnfinished && !isInformed)
    assert(status?.phase !== 'rehearsing', `${sleeper.name} reports a rehearsal that has ended`);
  setAbsent(other, false);
  await world.sleep(CATCH_UP_MS);
  invariants.sleeper = undefined;
}

/**
 * An instance goes down in the undo of a failover, with the only copy of the promoted cluster's
 * write. It returns after another failover, and must keep that copy when it gives its undo up.
 */
export async function sleepWithOnlyCopy(stage: Stage): Promise<void> {
  const { world, operator } = stage;
  await reach(stage, 'failover');
  const key = await writeAt(stage, world.invariants.primary);
  await undoUpTo(stage, 'seeding');
  const hasCopy = ({ disk }: Instance): boolean =>
    [...disk.entries.keys()].some(
      path => path.endsWith('/changes.jsonl') && disk.text(path)?.includes(`"${key}"`),
    );
  const sleeper = world.instances.find(hasCopy);
  const other = world.instances.find(each => !hasCopy(each));
  assert(sleeper && other, 'exactly one instance must have saved the write');
  setAbsent(sleeper, true);
  operator.undoesPromotions = true;
  await operator.converge();
  await reach(stage, 'failover');

  setAbsent(other, true);
  world.invariants.sleeper = sleeper;
  setAbsent(sleeper, false);
  await world.sleep(ALONE_MS);
  assert(world.countOf('after undo rolling-back') > 0, 'the undo was not given up');
  assert(hasCopy(sleeper), `${sleeper.name} has deleted the only copy of ${key}`);
}

async function reach(stage: Stage, point: SleepPoint): Promise<void> {
  const { world, operator } = stage;
  if (point === 'rehearsal' || point.endsWith('undo'))
    assert(await rehearse(stage), 'no rehearsal');
  if (point === 'undo') await undoUpTo(stage);
  if (point === 'own undo') await undoUpTo(stage, 'seeding');
  if (point !== 'failover') return;
  const isPromoted = (): boolean =>
    operator.instances.every(({ status }) => status?.phase === 'promoted');
  assert(
    (await operator.failOver()) && (await world.until(isPromoted, RECOVERY_MS)),
    'no failover',
  );
  await world.sleep(3_000);
}

export function setAbsent(instance: Instance, isAbsent: boolean): void {
  instance.isDisabled = instance.isAbsent = isAbsent;
  if (!isAbsent) instance.start();
  else if (instance.isUp) instance.crash();
}

/** Returns the key, once every member has it. */
async function writeAt({ world }: Stage, cluster: Cluster): Promise<string> {
  const key = world.write(world.dice.pick(cluster.members));
  assert(await world.until(() => hasKey(cluster, key), 5_000), 'the primary accepts no write');
  return key;
}

function learnersIn(clusters: readonly Cluster[]): bigint[] {
  return clusters
    .flatMap(({ members }) => members)
    .flatMap(({ membership }) => [...membership.members.values()])
    .filter(({ isLearner }) => isLearner)
    .map(({ id }) => id);
}

function hasKey({ members }: Cluster, key: string): boolean {
  return members.every(({ state }) => writesOf(state).some(write => write.key === key));
}
