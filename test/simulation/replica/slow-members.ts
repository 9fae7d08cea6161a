import assert from 'node:assert';
import { Faults } from './faults.ts';
import { WRITE_PREFIX } from './invariants.ts';
import { Operator } from './operator.ts';
import { insist, STANDBY_ONLY } from './recovery.ts';
import { rehearse } from './rehearsal.ts';
import type { Stage } from './schedule.ts';
import type { Cluster, World } from './world.ts';

const LIMIT_MS = 150_000;
const LOAD_MS = 20_000;
const WRITE_MS = 1_000;

/** Scenarios whose members behave as with a database of gigabytes (invariant 29). */
export const SLOW_MEMBERS = {
  'slow-applying': (world: World): Promise<void> => failOverWithBacklog(world, false),

  'slow-applying-firewalled': (world: World): Promise<void> => failOverWithBacklog(world, true),

  'slow-loading': async (world: World): Promise<void> => {
    const stage = await setUp(world);
    const [source, standby] = world.clusters;
    assert(await rehearse(stage), 'the rehearsal was refused');
    for (const member of world.members) member.loadMs = LOAD_MS;
    standby.hasWatches = true;
    const warnings = await failOver(stage);
    assert(!/could not cancel/.test(warnings), warnings);
    for (const member of source.members) member.start();
    await requireLoadedAt('after failback completed', source, stage);
  },

  'slow-undo': async (world: World): Promise<void> => {
    const stage = await setUp(world);
    const [, standby] = world.clusters;
    assert(await rehearse(stage), 'the rehearsal was refused');
    for (const member of standby.members) member.loadMs = LOAD_MS;
    world.once('after undo adopting', stage.operator.active, () => queueWrites(world, standby, 40));
    await requireLoadedAt('after undo completed', standby, stage);
    assert.equal(world.countOf('after undo rolling-back'), 0, 'the undo was rolled back');
  },

  'slow-standby-only': async (world: World): Promise<void> => {
    await setUp(world);
    const [source, standby] = world.clusters;
    for (const host of [...source.members, ...world.instances]) host.crash();
    for (const member of standby.members) member.loadMs = 130_000;
    standby.hasWatches = true;
    const before = world.countOf('installs snapshot');
    world.invariants.promotionRequested(world.console, source);
    assert.equal(await insist(world, STANDBY_ONLY, standby), 'done');
    assert.equal(world.countOf('installs snapshot') - before, standby.members.length);
  },
};

async function setUp(world: World): Promise<Stage> {
  const { dice } = world;
  const operator = new Operator(world);
  world.populate({ sourceSize: 1, standbySize: dice.pick([1, 3]), instances: dice.pick([1, 2]) });
  await operator.converge();
  return { world, operator, faults: new Faults(world, operator, []) };
}

async function failOverWithBacklog(world: World, isFirewalled: boolean): Promise<void> {
  const stage = await setUp(world);
  const [source, standby] = world.clusters;
  for (const member of standby.members) member.isFirewalled = isFirewalled;
  queueWrites(world, source, 15);
  await world.sleep(1_000);
  await failOver(stage);
}

/** Gives the standby a backlog, by writing at either cluster. */
function queueWrites(world: World, { members }: Cluster, count: number): void {
  for (const member of world.clusters[1].members) {
    member.writeMs = WRITE_MS;
    member.slowPrefix = WRITE_PREFIX;
  }
  for (let i = 0; i < count; i += 1) world.write(world.dice.pick(members));
}

/** Loses the source, checks the failover's revisions, and returns its warnings. */
async function failOver({ world, operator }: Stage): Promise<string> {
  const [source, standby] = world.clusters;
  const { revision } = world.dice.pick(source.members).state.store;
  const { active } = operator;
  for (const member of source.members) member.crash();
  assert(await operator.failOver(active), 'the failover was refused');
  const isDone = (): boolean => {
    const { step, hindrances = [] } = active.status?.promotion ?? {};
    assert.equal(hindrances[0]?.text, undefined);
    return step === 'done';
  };
  assert(await world.until(isDone, LIMIT_MS, 500), 'the failover has not ended');
  const { promotion } = active.status ?? {};
  assert.equal(promotion?.revision, revision);
  for (const { state } of standby.members)
    assert(state.store.compacted > revision, 'not compacted');
  return JSON.stringify(promotion?.warnings);
}

async function requireLoadedAt(event: string, { members }: Cluster, stage: Stage): Promise<void> {
  const { world, operator } = stage;
  let isLoaded: boolean | undefined;
  world.listeners.add(occurred => {
    if (occurred !== event) return;
    isLoaded ??= members.every(({ isLoading }) => !isLoading);
    for (const member of members) member.writeMs = 0;
  });
  assert.equal(await operator.tryToConverge(LIMIT_MS), undefined);
  assert(isLoaded, `a member was still loading ${event}`);
}
