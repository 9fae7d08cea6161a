// @module-tag ci

import { describe, expect, test } from 'vitest';
import { Dice } from '../../oracle/dice.ts';
import { type ModelInstance, ModelStandby } from './model-standby.ts';
import { INJECTED_MARK } from './raft-member.ts';

const SCHEDULES = 100;
const STEPS = 1_500;

type WeightedEvent = readonly [weight: number, what: () => void];

/**
 * The events of normal operation: a single process that keeps its data directory, and members that
 * keep their disks.
 */
function normalEvents(standby: ModelStandby, dice: Dice): readonly WeightedEvent[] {
  const { members, instances, directories } = standby;
  const member = dice.pick(members);
  const onInstance = (work: (instance: ModelInstance) => void) => (): void => {
    if (instances.length > 0) work(dice.pick(instances));
  };
  const deliver = (instance: ModelInstance): void => {
    for (const { id } of members) {
      instance.pump(id, 1 + dice.roll(5));
      for (let i = dice.roll(8); i > 0; i -= 1) standby.deliver(instance, id);
    }
  };
  return [
    [200, onInstance(deliver)],
    [60, () => standby.advance(dice.roll(100))],
    [40, onInstance(instance => instance.write())],
    [20, () => standby.write(dice.roll(4))],
    [20, onInstance(instance => instance.hold(standby.source - dice.roll(4)))],
    [20, onInstance(instance => instance.install(standby.source, dice.chance(0.2)))],
    [
      10,
      onInstance(
        instance => instance.links.get(member.id)?.isUp || standby.connect(instance, member.id),
      ),
    ],
    [8, onInstance(instance => instance.add())],
    [2, onInstance(instance => standby.connect(instance, member.id))],
    [2, onInstance(instance => instance.cut(member.id))],
    [1, onInstance(instance => instance.trim())],
    [5, onInstance(instance => instance.leader.setLogStuck(dice.chance(0.5)))],
    [1, onInstance(instance => standby.kill(instance))],
    [
      3,
      () =>
        instances.length > 0 || standby.start(dice.pick(directories), dice.roll(standby.source)),
    ],
    [1, () => standby.stopMember(member)],
    [4, () => standby.startMember(member)],
  ];
}

/**
 * Faults beyond normal operation: a second process, a stale or empty data directory, and lost
 * disks.
 */
function faultEvents(standby: ModelStandby, dice: Dice): readonly WeightedEvent[] {
  const { members, instances, directories } = standby;
  const start = (): void => {
    if (instances.length >= 2) return;
    const { former } = dice.pick(directories);
    // An earlier copy of a data directory, or an empty one.
    const record = structuredClone([...former, undefined][dice.roll(former.length + 1)]);
    const copy = { record, former: [] };
    directories.push(copy);
    standby.start(copy, dice.roll(standby.source));
  };
  return [
    [2, start],
    [1, () => standby.loseDisk(dice.pick(members))],
  ];
}

describe.each([
  ['one member', 1, true],
  ['three members', 3, true],
  ['three members of 3.4, which campaign without pre-vote', 3, false],
] as const)('%s', (_, size, preVotes) => {
  test("the members apply each of the source's entries once and in order, under any schedule", () => {
    for (let seed = 1; seed <= SCHEDULES; seed += 1) {
      const dice = new Dice(seed);
      const standby = new ModelStandby(size, dice, preVotes);
      try {
        for (let step = 0; step < STEPS; step += 1) {
          dice.weighted([...normalEvents(standby, dice), ...faultEvents(standby, dice)])();
          const [first] = standby.instances;
          if (first !== undefined && dice.chance(0.02)) standby.pad(first, 1 + dice.roll(5));
        }
        const instance = standby.instances[0] ?? standby.start(dice.pick(standby.directories));
        expect(standby.settles(instance)).toBe(true);
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
  });

  test("a process that keeps its data directory recognizes its members' logs after any kill", () => {
    for (let seed = 1; seed <= SCHEDULES; seed += 1) {
      const dice = new Dice(seed);
      const standby = new ModelStandby(size, dice, preVotes);
      try {
        for (let step = 0; step < STEPS; step += 1) dice.weighted(normalEvents(standby, dice))();
        const instance = standby.instances[0] ?? standby.start(dice.pick(standby.directories));
        expect(standby.settles(instance)).toBe(true);
        expect(standby.events).not.toContain('unknown-history');
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
  });

  test('no source entry is applied after replication has ended, whenever the process is killed', () => {
    let closed = 0;
    for (let seed = 1; seed <= SCHEDULES; seed += 1) {
      const dice = new Dice(seed);
      const standby = new ModelStandby(size, dice, preVotes);
      const directory = directoryOf(standby);
      try {
        expect(standby.settles(standby.start(directory))).toBe(true);
        for (let step = 0; step < STEPS / 3; step += 1) {
          dice.weighted([
            ...normalEvents(standby, dice),
            [2, () => standby.instances[0]?.close()],
          ])();
        }
        const instance = standby.instances[0] ?? standby.start(directory);
        const ended = directory.record?.ended;
        if (ended === undefined) continue;
        closed += 1;
        expect(standby.endsAt(instance, ended)).toBe(true);
        expect(standby.events).not.toContain('unknown-history');
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
    expect(closed).toBeGreaterThan(SCHEDULES / 4);
  });
});

/** Returns a standby with one leader, whose members have all caught up with the source. */
function settled(size = 3) {
  const standby = new ModelStandby(size, new Dice(1), true);
  const instance = standby.start(directoryOf(standby));
  expect(standby.settles(instance)).toBe(true);
  return { standby, life: instance, directory: instance.directory };
}

function directoryOf({ directories }: ModelStandby) {
  const [first] = directories;
  if (first === undefined) throw new Error('no directory');
  return first;
}

describe('a restarted process', () => {
  test('resumes from the persisted record without a snapshot', () => {
    const { standby, life: instance, directory } = settled();
    const { base } = directory.record?.places ?? {};
    standby.kill(instance);
    standby.write(5);
    const next = standby.start(directory);
    expect(standby.settles(next)).toBe(true);
    expect(next.events).toEqual(['leading']);
    expect(directory.record?.places?.base).toEqual(base);
  });

  test('with an empty data directory sends every member a snapshot at an index beyond its log', () => {
    const { standby, life: instance } = settled();
    const last = instance.leader.lastIndex;
    standby.kill(instance);
    standby.write(5);
    const empty = { record: undefined, former: [] };
    expect(standby.settles(standby.start(empty))).toBe(true);
    expect(empty.record).toMatchObject({
      places: { base: { index: Math.max(last, standby.source) + 1 } },
    });
  });

  test('does not trust a stale copy of its data directory', () => {
    const { standby, life: instance, directory } = settled();
    const copy = { record: structuredClone(directory.record), former: [] };
    instance.add();
    standby.write(5);
    expect(standby.settles(instance)).toBe(true);
    standby.kill(instance);
    standby.write(5);
    const next = standby.start(copy);
    expect(standby.settles(next)).toBe(true);
    expect(next.events).toEqual(['unknown-history', 'leading']);
  });

  test('detects that another process is the leader, and changes nothing', () => {
    const { standby, life: instance } = settled();
    const { term } = instance.leader;
    const second = standby.start({ record: undefined, former: [] });
    for (const { id } of standby.members) standby.connect(second, id);
    for (let i = 0; i < 250; i += 1) {
      standby.advance(50);
      for (const each of standby.instances) {
        each.hold(standby.source);
        each.write();
        for (const { id } of standby.members) {
          for (let n = 0; n < 20; n += 1) standby.deliver(each, id);
        }
      }
    }
    expect(second.events).toEqual(['led-elsewhere']);
    expect(instance.leader.isLeading).toBe(true);
    expect(instance.leader.term).toBe(term);
  });
});

test('a member that lost its disk gets a snapshot, and no commit index beyond its log', () => {
  const { standby, life: instance } = settled();
  const [member] = standby.members;
  if (member === undefined) throw new Error('no member');
  standby.loseDisk(member);
  standby.write(5);
  expect(standby.settles(instance)).toBe(true);
  expect(instance.events).toEqual(['leading']);
});

describe('nothing counts as confirmed', () => {
  test('before the first snapshot has arrived', () => {
    const standby = new ModelStandby(3, new Dice(1), true);
    const instance = standby.start(directoryOf(standby));
    standby.runRounds(instance, 60, { losesDatabases: true });
    expect(instance.leader.acceptsEntries).toBe(true);
    expect(instance.leader.confirmed).toBe(0);
    standby.runRounds(instance, 20);
    expect(instance.leader.confirmed).toBe(standby.source);
  });

  test('while a majority has lost its disks', () => {
    const { standby, life: instance } = settled();
    const lose = (id: bigint): void => {
      standby.loseDisk(standby.member(id));
      standby.startMember(standby.member(id));
      standby.runRounds(instance, 20, { losesDatabases: true });
    };
    lose(1n);
    expect(instance.leader.confirmed).toBe(standby.source);
    lose(2n);
    expect(instance.leader.confirmed).toBe(0);
    standby.runRounds(instance, 20);
    expect(instance.leader.confirmed).toBe(standby.source);
  });
});

describe('with three members', () => {
  test('one vote is not enough to lead', () => {
    const standby = new ModelStandby(3, new Dice(1), true);
    const instance = standby.start(directoryOf(standby));
    for (const { id } of standby.members.slice(1)) standby.stopMember(standby.member(id));
    standby.runRounds(instance, 60);
    expect(instance.events).toEqual([]);
    standby.startMember(standby.member(2n));
    standby.runRounds(instance, 60);
    expect(instance.events).toEqual(['leading']);
  });

  test('one disk is not enough to commit', () => {
    const { standby, life: instance } = settled();
    const [first, ...others] = standby.members;
    for (const { id } of others) standby.stopMember(standby.member(id));
    standby.write(5);
    standby.runRounds(instance, 20);
    expect(first?.last).toBe(instance.leader.lastIndex);
    expect(first?.source).toBe(standby.source - 5);
    standby.startMember(standby.member(2n));
    standby.runRounds(instance, 20);
    expect(first?.source).toBe(standby.source);
  });
});

test('pending revisions are still skipped when the process is killed after replication has ended', () => {
  const { standby, life: instance, directory } = settled();
  instance.take(instance.leader.endReplication(1_000));
  instance.write();
  expect(instance.leader.hasEndedReplication).toBe(true);
  instance.take(
    instance.leader.addRevisionSkips([Uint8Array.of(INJECTED_MARK)], { owed: 0, jump: 0 }),
  );
  // The process dies before the record reaches the disk.
  standby.instances = [];
  const next = standby.start(directory);
  expect(next.leader.skip.owed).toBe(1_000);
  standby.runRounds(next, 60);
  expect(next.leader.areAllCaughtUp).toBe(true);
  next.take(next.leader.addRevisionSkips([Uint8Array.of(INJECTED_MARK)], { owed: 0, jump: 0 }));
  standby.runRounds(next, 5);
  expect(next.leader.skip.owed).toBe(0);
  expect(directory.record?.owed).toBeUndefined();
});

test('a skip continues with its next round after a kill, and its jump raises the index', () => {
  const { standby, life: instance, directory } = settled();
  const [entries, jump] = [[Uint8Array.of(INJECTED_MARK)], 7_000_000];
  instance.take(instance.leader.endReplication(300_000, 'all', undefined, jump));
  instance.write();
  instance.take(instance.leader.addRevisionSkips(entries, { owed: 200_000, jump }));
  standby.runRounds(instance, 5);
  standby.instances = [];
  const next = standby.start(directory);
  expect(next.leader.skip).toMatchObject({ owed: 200_000, jump, isSkipping: true });
  standby.runRounds(next, 60);
  next.take(next.leader.addRevisionSkips(entries, { owed: 0, jump }));
  standby.runRounds(next, 5);
  const { lastIndex } = next.leader;
  next.take(next.leader.decideReset(true));
  next.write();
  expect(directory.record).toMatchObject({ resetIndex: lastIndex + jump, jump });
  expect(next.leader.skip.hasMissedJump).toBe(false);
});

test.each([
  [0, 7_000_000, 7_000_000],
  [8_000_000, 7_000_000, 8_000_000],
  [0, 90_000, undefined],
])('a snapshot with a jump of %i that should skip %i records %s', (planned, wanted, jump) => {
  const { standby, life: instance, directory } = settled();
  const { leader } = instance;
  instance.take(leader.endReplication(1_000, 'none', undefined, planned));
  instance.write();
  instance.take(
    leader.addRevisionSkips([Uint8Array.of(INJECTED_MARK)], { owed: 0, jump: planned }),
  );
  standby.runRounds(instance, 5);
  const { lastIndex } = leader;
  instance.take(leader.decideReset(true, wanted));
  instance.write();
  expect(directory.record?.jump).toBe(jump);
  expect(directory.record?.resetIndex).toBe(lastIndex + (jump ?? 100_000));
  // Every member must get the same revision.
  instance.take(leader.decideReset(true, 9_000_000));
  expect(leader.skip.jump).toBe(jump ?? 0);
});

test('the next process knows that a failover has continued without its jump', () => {
  const { standby, life: instance, directory } = settled();
  const [entries, jump] = [[Uint8Array.of(INJECTED_MARK)], 7_000_000];
  instance.take(instance.leader.endReplication(100_000, 'none', undefined, jump));
  instance.write();
  instance.take(instance.leader.addRevisionSkips(entries, { owed: 0, jump }));
  standby.runRounds(instance, 5);
  expect(instance.leader.skip.hasMissedJump).toBe(false);
  instance.take(instance.leader.decideReset(false));
  instance.take(instance.leader.add(entries));
  instance.write();
  expect(standby.start(directory).leader.skip.hasMissedJump).toBe(true);
});

describe('after a failover, the log restarts with a snapshot of the standby', () => {
  function closed() {
    const { standby, life: instance, directory } = settled();
    instance.take(instance.leader.endReplication(1_000));
    instance.write();
    instance.take(
      instance.leader.addRevisionSkips([Uint8Array.of(INJECTED_MARK)], { owed: 0, jump: 0 }),
    );
    standby.runRounds(instance, 5);
    return { standby, life: instance, directory };
  }

  test('which every member needs, also after a restart', () => {
    const { standby, life: instance, directory } = closed();
    const { lastIndex } = instance.leader;
    instance.take(instance.leader.decideReset(true));
    instance.write(false);
    standby.instances = [];
    const next = standby.start(directory);
    const { leader } = next;
    standby.runRounds(next, 60, { losesDatabases: true });
    expect([leader.skip.isResetDue, leader.beginsWithReset, leader.isMajorityCaughtUp]).toEqual([
      false,
      true,
      false,
    ]);
    expect(standby.members.map(({ last }) => last)).toEqual([lastIndex, lastIndex, lastIndex]);
    standby.runRounds(next, 60);
    expect(leader.areAllCaughtUp).toBe(true);
    expect(next.events).toEqual(['leading']);
  });

  test('unless the watches are kept, which a restart remembers', () => {
    const { standby, life: instance, directory } = settled();
    instance.take(instance.leader.endReplication(1_000, 'open'));
    instance.write();
    standby.instances = [];
    const { leader } = standby.start(directory);
    expect([leader.skip.owed, leader.skip.isResetDue]).toEqual([1_000, false]);
  });

  test('which is still due if the process dies before recording it', () => {
    const { standby, life: instance, directory } = closed();
    instance.take(instance.leader.decideReset(true));
    standby.instances = [];
    const { leader } = standby.start(directory);
    expect([leader.skip.owed, leader.skip.isResetDue, leader.beginsWithReset]).toEqual([
      0,
      true,
      false,
    ]);
  });
});

test('with a silent source, replication ends at the end of the local log, and the process still becomes leader', () => {
  const { standby, life: instance, directory } = settled();
  standby.kill(instance);
  const next = standby.start(directory);
  next.take(next.leader.committed(standby.source));
  next.take(next.leader.endReplication(1_000));
  next.write();
  expect(next.leader.hasEndedReplication).toBe(true);
  standby.runRounds(next, 60);
  expect(next.leader.areAllCaughtUp).toBe(true);
  expect(next.events).toEqual(['leading']);
});

test('a member installs a snapshot however many injected entries were appended after it was sent', () => {
  const standby = new ModelStandby(1, new Dice(1), true);
  const instance = standby.start(directoryOf(standby));
  const { leader } = instance;
  const [member] = standby.members;
  standby.runRounds(instance, 60, { losesDatabases: true });
  // The term and the position of a transfer are fixed when it begins.
  const [term, source] = [leader.term, standby.source];
  standby.write(5);
  for (let i = 0; i < 1_100; i += 1) {
    instance.add();
    instance.write();
  }
  standby.runRounds(instance, 5, { losesDatabases: true });
  expect([leader.isLeading, leader.term, member?.source === source]).toEqual([true, term, false]);
  for (let i = 0; i < 50 && member?.source !== source; i += 1) {
    standby.advance(50);
    instance.install(source, false);
    for (let j = 0; j < 40; j += 1) standby.deliver(instance, 1n);
  }
  expect(member?.source).toBe(source);
  // The model sends one span per round.
  standby.runRounds(instance, 1_200, { losesDatabases: true });
  expect(member?.source).toBe(standby.source);
});
