import assert from 'node:assert/strict';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import type { Role } from './clusters.ts';
import { untilSame } from './flow.ts';
import { dataAt, keysAt } from './keys.ts';
import { untilReplicating } from './status.ts';

/* Comparing the standby with the primary. These steps wait without an operator. */

/** Returns the keys whose values or leases differ. */
function differences(stage: Stage): string[] {
  const contentsAt = (role: Role) =>
    new Map(keysAt(stage, role).map(({ key, value, lease }) => [key, `${value} ${lease}`]));
  const [primary, standby] = [contentsAt('primary'), contentsAt('standby')];
  const keys = new Set([...primary.keys(), ...standby.keys()]);
  return [...keys].filter(key => primary.get(key) !== standby.get(key)).sort();
}

/** Waits until the clusters differ in exactly these keys. */
export const differOnlyIn =
  (...expected: string[]): Action =>
  stage =>
    untilSame(stage, () => differences(stage), expected);

/** `Judge` adds each member of the standby to the comparison, and a replica's revision. */
export const untilEqual: Action = stage =>
  untilSame(stage, () => stage.judge.findDifference() ?? differences(stage)[0], undefined);

export const catchesUp = inTurn(untilReplicating, untilEqual);

export const snapshotsSent = ({ world }: Stage): number => world.counts.get('sends snapshot') ?? 0;

/** Expects that the leaders send this many snapshots during the actions. */
export const withSnapshots =
  (count: number, ...actions: Action[]): Action =>
  async stage => {
    const before = snapshotsSent(stage);
    await inTurn(...actions)(stage);
    assert.equal(snapshotsSent(stage) - before, count);
  };

/** Compares the applications' keys at once. */
export const haveSameData: Action = async stage =>
  assert.deepEqual(dataAt(stage, 'primary'), dataAt(stage, 'standby'));
