import { expect, test } from 'vitest';
import type { ProgressState } from '../../../src/replica/core/progress.ts';
import { lastUnneeded, pressureOn } from '../../../src/replica/core/retention.ts';
import { Dice } from '../../oracle/dice.ts';
import { type ModelInstance, ModelStandby } from './model-standby.ts';

// A number is the index of a member that follows. A majority had entry 10, and the snapshot is at 70.
test.each<[(ProgressState | number)[], number[]]>([
  [['away'], [0, 10, 10]],
  [
    [50, 'away', 'away'],
    [0, 10, 10],
  ],
  [
    [50, 40, 'away'],
    [0, 40, 40],
  ],
  [
    [50, 40, 20],
    [20, 20, 40],
  ],
  [
    [50, 40, 'probing'],
    [0, 0, 40],
  ],
  [['behind'], [70, 70, 70]],
  [
    [50, 'behind', 'away'],
    [0, 50, 50],
  ],
  [
    [90, 80, 'installing'],
    [70, 70, 80],
  ],
])('with members %j, rising pressure trims to %j', (states, expected) => {
  const members = states.map(each =>
    typeof each === 'number'
      ? { state: 'following' as const, index: each }
      : { state: each, index: 0 },
  );
  const needs = { members, majorityIndex: 10, snapshotIndex: 70 };
  const pressures = ['low', 'high', 'critical'] as const;
  expect(pressures.map(pressure => lastUnneeded(needs, pressure))).toEqual(expected);
});

test.each([
  [50, 1_000, false, 'low'],
  [51, 1_000, false, 'high'],
  [1, 1_000, true, 'high'],
  [81, 1_000, false, 'critical'],
  [9, 10, true, 'critical'],
])(
  '%i of 100 bytes, with room for %i (short: %s), is %s pressure',
  (sizeBytes, limitBytes, isShort, expected) => {
    expect(pressureOn({ sizeBytes, disk: { limitBytes, isShort } }, 100)).toBe(expected);
  },
);

/** Returns an instance that takes over members at source entry 120, while the source is at 220. */
function takeOver(size: number, hasLaggingMember = false) {
  const standby = new ModelStandby(size, new Dice(1), true);
  const directory = { record: undefined, former: [] };
  const first = standby.start(directory);
  expect(standby.settles(first)).toBe(true);
  if (hasLaggingMember) standby.stopMember(standby.member(1n));
  standby.write(100);
  standby.runRounds(first, 20);
  standby.kill(first);
  standby.write(100);
  return { standby, instance: standby.start(directory) };
}

/** Runs an instance whose log is full at source entry `index`. No snapshot is available. */
function runStuck(standby: ModelStandby, instance: ModelInstance, index: number): void {
  instance.hold(index);
  instance.leader.setLogStuck(true);
  for (let round = 0; round < 150; round += 1) {
    standby.advance(50);
    instance.write();
    for (const [id, { isUp }] of instance.links) {
      if (!isUp) standby.connect(instance, id);
      instance.pump(id, 50);
      for (let i = 0; i < 40; i += 1) standby.deliver(instance, id);
    }
  }
}

test.each([1, 3])('a full log behind %i members is discarded, and they are not reseeded', size => {
  const { standby, instance } = takeOver(size);
  runStuck(standby, instance, 80);
  expect(instance.leader).toMatchObject({ isLeading: false, surpassedIndex: 80 });
  runStuck(standby, instance, 140);
  expect(instance.leader).toMatchObject({ confirmed: 140, surpassedIndex: 80 });
  expect(standby.events).not.toContain('unknown-history');
});

test('a split vote does not leave a full log waiting for a member that is down', () => {
  const { standby, instance } = takeOver(3, true);
  standby.startMember(standby.member(1n));
  standby.stopMember(standby.member(3n));
  runStuck(standby, instance, 80);
  expect(instance.leader.surpassedIndex).toBe(80);
  runStuck(standby, instance, 140);
  expect(instance.leader.confirmed).toBe(140);
});
