import { describe, expect, test } from 'vitest';
import { Dice } from '../../oracle/dice.ts';
import { type Directory, type ModelInstance, ModelStandby } from './model-standby.ts';

/* The election under --ha (core/takeover.ts), followed by the leader's, against model members. */

const SCHEDULES = Number(process.env.TAKEOVER_SCHEDULES ?? 40);
const STEPS = 1_500;
const IDS = [101n, 102n, 103n] as const;

/** Instances that always campaign, which is the worst that their shell could do. */
class ModelInstances {
  readonly standby: ModelStandby;
  readonly directories = new Map<bigint, Directory>(
    IDS.map(id => [id, { record: undefined, former: [] }]),
  );

  constructor(size: number, dice: Dice, preVotes = true) {
    this.standby = new ModelStandby(size, dice, preVotes);
  }

  /** Starts an instance as a passive one. A deposed instance does the same. */
  restart(id: bigint): ModelInstance {
    const { standby } = this;
    for (const running of standby.instances) if (running.id === id) standby.kill(running);
    const instance = standby.start(this.directories.get(id) as Directory, 0, id);
    for (const member of standby.members) standby.connect(instance, member.id);
    return instance;
  }

  /** Writes the pending record, and copies it to the passive instances, as the feed does. */
  writeShared(instance: ModelInstance): void {
    if (!instance.isRecording) return;
    instance.write();
    for (const { isActive, directory } of this.standby.instances)
      if (!isActive) directory.record = structuredClone(instance.directory.record);
  }

  /** Runs without faults, apart from links that are down. */
  run(ms: number): void {
    const { standby } = this;
    for (const endMs = standby.now + ms; standby.now < endMs;) {
      standby.advance(50);
      for (const instance of standby.instances) {
        if (!standby.cutOff.has(instance)) instance.hold(standby.source);
        this.writeShared(instance);
        instance.install(standby.source, false);
        for (const { id } of standby.members) instance.pump(id, 50);
      }
      // Interleave the links, so that no instance has a faster network than another.
      for (let i = 0; i < 60; i += 1) {
        for (const instance of standby.instances)
          for (const { id } of standby.members) standby.deliver(instance, id);
      }
      for (const { id, events } of standby.instances)
        if (events.includes('stepped-down')) this.restart(id);
    }
  }

  get isCaughtUp(): boolean {
    return this.standby.members.every(({ source }) => source === this.standby.source);
  }

  /** The instances that may replace the source's learner. */
  get holders(): readonly ModelInstance[] {
    return this.standby.instances.filter(({ takeover }) => takeover?.isHeld(this.standby.now));
  }
}

function randomEvent(model: ModelInstances, dice: Dice): () => void {
  const { standby } = model;
  const member = dice.pick(standby.members);
  const instance = dice.pick(standby.instances);
  const deliver = (): void => {
    for (const { id } of standby.members) {
      instance.pump(id, 1 + dice.roll(5));
      for (let i = dice.roll(16); i > 0; i -= 1) standby.deliver(instance, id);
    }
  };
  const loseDirectory = (): void => {
    model.directories.set(instance.id, { record: undefined, former: [] });
    model.restart(instance.id);
  };
  const restartIfDeposed = (): void => {
    const hasLost = instance.isActive && !instance.leader.isLeading;
    if (hasLost && !model.holders.includes(instance)) model.restart(instance.id);
  };
  return dice.weighted<() => void>([
    [400, deliver],
    [60, () => standby.advance(dice.roll(100))],
    [60, () => model.writeShared(instance)],
    [10, () => instance.write()],
    [20, () => standby.write(dice.roll(4))],
    [40, () => instance.hold(standby.source - dice.roll(2))],
    [30, () => instance.install(standby.source, dice.chance(0.2))],
    [20, () => instance.links.get(member.id)?.isUp || standby.connect(instance, member.id)],
    [10, () => instance.add()],
    [5, () => instance.cut(member.id)],
    [4, () => standby.cutOff.add(instance)],
    [4, () => model.restart(instance.id)],
    [2, restartIfDeposed],
    [1, loseDirectory],
    [1, () => standby.stopMember(member)],
    [6, () => standby.startMember(member)],
  ]);
}

describe.each([
  ['one member', 1, true],
  ['three members', 3, true],
  ['three members without pre-vote', 3, false],
] as const)('%s', (_, size, preVotes) => {
  test('three instances never make a member skip or repeat an entry, under any schedule', () => {
    let leaderships = 0;
    for (let seed = 1; seed <= SCHEDULES; seed += 1) {
      const dice = new Dice(seed);
      const model = new ModelInstances(size, dice, preVotes);
      const { standby } = model;
      try {
        for (const id of IDS) model.restart(id);
        for (let step = 0; step < STEPS * 2; step += 1) randomEvent(model, dice)();
        leaderships += standby.events.filter(kind => kind === 'leading').length;
        for (const member of standby.members) standby.startMember(member);
        for (const id of IDS) model.restart(id);
        for (let i = 0; i < 30 && !model.isCaughtUp; i += 1) model.run(500);
        expect(model.isCaughtUp).toBe(true);
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
    expect(leaderships).toBeGreaterThan(SCHEDULES);
  });
});

/** Returns a caught-up standby with one active and two passive instances. */
function settled(seed = 1) {
  const model = new ModelInstances(3, new Dice(seed));
  const active = model.restart(IDS[0]);
  model.run(2_000);
  const passives = [model.restart(IDS[1]), model.restart(IDS[2])];
  active.add();
  model.run(500);
  expect(model.isCaughtUp).toBe(true);
  return { model, standby: model.standby, active, passives };
}

test('members that hear a leader ignore the other instances', () => {
  const { model, active, passives } = settled();
  const { term } = active.leader;
  model.run(10_000);
  expect([active.leader.isLeading, active.leader.term]).toEqual([true, term]);
  expect(passives.map(({ isActive }) => isActive)).toEqual([false, false]);
});

test('a member that alone has lost the leader keeps its term, and does not depose it later', () => {
  const { model, standby, active, passives } = settled();
  active.cut(1n);
  model.run(5_000);
  standby.connect(active, 1n);
  model.run(1_000);
  expect(active.events).toEqual(['leading']);
  expect(passives.map(({ isActive }) => isActive)).toEqual([false, false]);
});

test.each(['dies', 'loses the source'])(
  'when the active instance %s, exactly one other takes over, without a snapshot',
  fault => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const { model, standby, active, passives } = settled(seed);
      const { base } = active.directory.record?.places ?? {};
      if (fault === 'dies') standby.kill(active);
      else standby.cutOff.add(active);
      standby.write(5);
      model.run(2_500);
      const successors = passives.filter(({ isActive }) => isActive);
      expect(successors.map(({ events }) => events)).toEqual([['leading']]);
      expect(successors[0]?.directory.record?.places?.base).toEqual(base);
      expect(model.isCaughtUp).toBe(true);
    }
  },
);

test('the winner keeps the others out, and sends no entry, until it has what the source committed', () => {
  const { model, standby, active, passives } = settled();
  standby.write(5);
  model.run(200);
  for (const passive of passives) standby.cutOff.add(passive);
  standby.write(5);
  model.run(200);
  standby.kill(active);
  const logs = standby.members.map(({ last }) => last);
  model.run(5_000);
  const [winner] = model.holders;
  expect(passives.filter(({ isActive }) => isActive)).toEqual([winner]);
  expect(winner?.leader.isLeading).toBe(false);
  expect(standby.members.map(({ last }) => last)).toEqual(logs);

  standby.cutOff.clear();
  standby.write(5);
  // Less than an election timeout: the members do not wait for the takeover's lease to expire.
  model.run(600);
  expect(winner?.events).toEqual(['leading']);
  expect(model.isCaughtUp).toBe(true);
});
