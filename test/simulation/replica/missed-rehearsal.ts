import assert from 'node:assert';
import { Faults } from './faults.ts';
import type { Instance } from './instance.ts';
import { Operator } from './operator.ts';
import { rehearse, undoUpTo } from './rehearsal.ts';
import { ALONE_MS, setAbsent } from './sleeper.ts';
import type { World } from './world.ts';

/** Scenarios in which an instance learns of a rehearsal from the standby, and takes it over alone. */
export const MISSED_REHEARSAL = {
  'missed-rehearsal-failover': async (world: World): Promise<void> => {
    const { operator, first, second } = await takeOverAlone(world);
    await operator.failOver(second);
    const isPromoted = await world.until(() => second.status?.phase === 'promoted', ALONE_MS);
    assert(isPromoted, second.status?.verdict?.text);
    setAbsent(first, false);
    await world.sleep(3_000);
    await operator.converge();
  },

  'missed-rehearsal-learner': async (world: World): Promise<void> => {
    const { operator, first } = await takeOverAlone(world);
    setAbsent(first, false);
    const hasLearner = (): boolean => hasLearnerOf(world, first);
    assert(await world.until(hasLearner, ALONE_MS), "the other instance's learner has remained");
    await operator.converge();
  },

  'missed-undo-completed': (world: World): Promise<void> => undoAfterMissedUndo(world, 'completed'),
  'missed-undo-saving': (world: World): Promise<void> => undoAfterMissedUndo(world, 'saving'),
};

/** `second` misses one rehearsal, and undoes the next alone. `first` returns at `step` of that undo. */
async function undoAfterMissedUndo(world: World, step: string): Promise<void> {
  const operator = new Operator(world);
  world.populate({ sourceSize: 1, standbySize: 1, instances: 2 });
  const [first, second] = world.instances as [Instance, Instance];
  const stage = { world, operator, faults: new Faults(world, operator, []) };
  await operator.converge();
  setAbsent(second, true);
  for (let i = 0; i < 2; i += 1) {
    await operator.converge();
    assert(await rehearse(stage), 'the rehearsal was refused');
  }
  setAbsent(first, true);
  await world.sleep(1_000);
  setAbsent(second, false);
  await world.sleep(ALONE_MS);
  await undoUpTo(stage, step);
  assert.equal(world.countOf(`after undo ${step}`), 2);
  setAbsent(first, false);
  await world.sleep(3_000);
  await operator.converge();
}

/**
 * `second` goes down as a switchover ends, so it has had no learner in the new direction, and `first`
 * has not seen it there. `first` has the lower URL, so its record of the rehearsal wins the tie.
 */
async function takeOverAlone(
  world: World,
): Promise<{ operator: Operator; first: Instance; second: Instance }> {
  const operator = new Operator(world);
  world.populate({ sourceSize: 1, standbySize: 1, instances: 2 });
  const [first, second] = world.instances as [Instance, Instance];
  await operator.converge();
  // Only the writer accepts a switchover.
  if (first.status?.ha?.role !== 'writer') {
    setAbsent(second, true);
    await world.sleep(ALONE_MS);
    setAbsent(second, false);
    await operator.converge();
  }
  assert(await operator.switchOver(first), 'the switchover was refused');
  await world.until(() => world.countOf('after switchover completed') === 2, ALONE_MS, 1);
  await world.until(() => second.isReady, ALONE_MS, 1);
  setAbsent(second, true);
  await operator.converge();
  const faults = new Faults(world, operator, []);
  assert(await rehearse({ world, operator, faults }), 'the rehearsal was refused');
  setAbsent(first, true);
  // A record that is still in flight must not arrive.
  await world.sleep(1_000);
  setAbsent(second, false);
  await world.sleep(ALONE_MS);
  assert(hasLearnerOf(world, second), 'the rehearsal was not taken over');
  return { operator, first, second };
}

function hasLearnerOf({ invariants }: World, { learnerUrl }: Instance): boolean {
  return invariants.primary.members.every(({ membership }) =>
    [...membership.members.values()].some(({ peerUrls }) => peerUrls.includes(learnerUrl)),
  );
}
