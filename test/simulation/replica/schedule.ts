import { adoptUnderFaults, overwriteStandby } from './adoption.ts';
import { Copies } from './copies.ts';
import { Faults } from './faults.ts';
import { Instance } from './instance.ts';
import { Operator } from './operator.ts';
import {
  type Copy,
  drawPlan,
  needsShortForm,
  type Operation,
  type Plan,
  UNDOS,
  withUndo,
} from './plan.ts';
import { RELEASE, runDisturbed, STANDBY_ONLY } from './recovery.ts';
import { failOverInRehearsal, rehearse } from './rehearsal.ts';
import { promoteWhileResizing, resizeBoth } from './resize.ts';
import { SLEEP_POINTS, sleepThroughOperations } from './sleeper.ts';
import type { Cluster, World } from './world.ts';

/** How long an operation may take before the faults are stopped. */
const OPERATION_MS = 15_000;
const STEPS = ['adopting', 'fencing', 'claiming', 'promoting'];

export interface Stage {
  readonly world: World;
  readonly operator: Operator;
  readonly faults: Faults;
}

/** Each operation only begins. `Operator.converge` waits for its end, and runs any failback. */
export const BEGIN: Readonly<Record<Operation, (stage: Stage) => Promise<void>>> = {
  switchover: switchOver,
  'aborted switchover': async (stage: Stage): Promise<void> => {
    abortAfter(stage, `switchover ${stage.world.dice.pick(['adopting', 'fencing'])}`);
    await switchOver(stage);
  },
  failover: failOver,
  'aborted failback': async (stage: Stage): Promise<void> => {
    abortAfter(stage, `failback ${stage.world.dice.pick(['adopting', 'fencing', 'saving'])}`);
    await failOver(stage);
  },
  'failover during a switchover': async (stage: Stage): Promise<void> => {
    await switchOver(stage);
    await stage.world.sleep(stage.world.dice.roll(300));
    await failOver(stage, true);
  },
  resize: async (stage: Stage): Promise<void> => {
    await resizeBoth(stage.world);
    await promoteSomehow(stage);
  },
  'promotion during a resize': async (stage: Stage): Promise<void> => {
    // The change waits for the promotion, which may wait for the operator.
    const assist = (event: string): void => {
      if (event === 'change requested') void stage.operator.finishWithoutSnapshot();
    };
    stage.world.listeners.add(assist);
    await promoteWhileResizing(stage.world, () => promoteSomehow(stage));
    stage.world.listeners.delete(assist);
  },
  'standby-only promotion': promoteStandbyOnly,
  'standby-only promotion during a switchover': async (stage: Stage): Promise<void> => {
    await switchOverUpTo(stage, stage.world.dice.pick(STEPS));
    await promoteStandbyOnly(stage);
  },
  release: async (stage: Stage): Promise<void> => {
    const { world } = stage;
    const { primary } = world.invariants;
    await switchOverUpTo(stage, world.dice.pick(STEPS));
    loseInstances(stage, primary);
    await runDisturbed(world, RELEASE, primary);
  },
  'release and overwrite of the standby': ({ world }) => overwriteStandby(world, true),
  'overwrite of the standby': ({ world }) => overwriteStandby(world, false),
  rehearsal: async stage => void (await rehearse(stage)),
  'failover during a rehearsal': failOverInRehearsal,
  'undone failover': async (stage: Stage): Promise<void> => {
    stage.operator.undoesPromotions = true;
    await failOver(stage);
  },
  'sleeping instance': stage => sleepThroughOperations(stage, stage.world.dice.pick(SLEEP_POINTS)),
  takeover: async ({ world, operator, faults }: Stage): Promise<void> => {
    const fault = world.dice.pick(['kill', 'power loss', 'stop', 'freeze'] as const);
    faults.disable(operator.active, fault, 1_500 + world.dice.roll(3_000));
  },
};

/** Runs up to three operations under faults, and requires convergence once the faults stop. */
export async function randomSchedule(
  world: World,
  only?: Operation,
  operator = new Operator(world),
): Promise<void> {
  const { dice, network, invariants } = world;
  const drawn: Plan = { ...drawPlan(dice), ...(only && { operations: [only], copy: undefined }) };
  const undo =
    UNDOS.find(name => name === only) ?? (!only && dice.chance(0.15) && dice.pick(UNDOS));
  const plan = { ...(undo ? withUndo(dice, drawn, undo) : drawn) };
  if (only && needsShortForm(only)) plan.adopts = true;
  world.populate({ ...plan, mayGrow: plan.operations.some(name => name.includes('resize')) });
  if (plan.adopts && !(await adoptUnderFaults(world, operator))) return;
  await operator.converge();
  if (!plan.isIdle) startClients(world);
  // An instance that takes over may have an outdated record.
  invariants.allowsSnapshots = plan.instances > 1;
  network.buffersPartitions = dice.chance(0.5);
  network.faultRate = plan.faultRate;
  if (plan.faultRate > 0) world.note('lossy network');
  const faults = new Faults(world, operator, plan.faults);
  for (const point of plan.crashPoints) faults.crashPoints.add(point);
  const stage = { world, operator, faults };
  if (plan.copy !== undefined) return await switchOverWithCopy(stage, plan.copy);
  for (const operation of plan.operations) {
    world.note(`operation: ${operation}`);
    await BEGIN[operation](stage);
    if ((await operator.tryToConverge(OPERATION_MS)) !== undefined) break;
  }
  faults.stop();
  await operator.converge();
}

/** Starts a process on an outdated directory in the middle of a switchover. */
async function switchOverWithCopy(stage: Stage, copy: Copy): Promise<void> {
  const { world, operator, faults } = stage;
  const { dice } = world;
  const copies = new Copies(world, operator.active);
  const step = dice.pick(['adopting', 'fencing', 'claiming', 'claiming', 'promoting', 'completed']);
  await switchOver(stage);
  await world.until(() => world.countOf(`after switchover ${step}`) > 0 || !operator.isBusy, 5_000);
  copies.run(copy);
  await world.sleep(dice.roll(5_000));
  faults.stop();
  await copies.recover(operator);
}

/** Bursts leave entries in flight when a fence arrives. */
export function startClients(world: World): void {
  const { dice, console, members } = world;

  const write = (): void => void world.write(dice.pick(members));
  console.every(400, write);
  world.listeners.add(event => {
    if (/^before \w+ fencing|^before an ended/.test(event))
      for (let i = dice.roll(5); i > 0; i -= 1) console.after(dice.roll(30), write);
  });
}

function promoteSomehow(stage: Stage): Promise<void> {
  return stage.world.dice.pick([switchOver, failOver, promoteStandbyOnly])(stage);
}

async function switchOver({ world, operator }: Stage): Promise<void> {
  for (let attempt = 0; attempt < 3 && !(await operator.switchOver()); attempt += 1)
    await world.sleep(300);
  await world.until(() => operator.isBusy, 100);
}

/** Returns at a random moment of the step, or when the switchover has ended without it. */
async function switchOverUpTo(stage: Stage, step: string): Promise<void> {
  const { world, operator } = stage;
  const count = (): number => world.countOf(`after switchover ${step}`);
  const before = count();
  await switchOver(stage);
  await world.until(() => count() > before || !operator.isBusy, 5_000, 5);
  await world.sleep(world.dice.roll(world.dice.pick([10, 60, 300])));
}

/** A cluster loses every instance. They return during or after the operator's response. */
function loseInstances({ world, faults }: Stage, { members }: Cluster): number {
  const { dice, network, instances } = world;
  const outageMs = dice.pick([500, 2_000, 10_000]) + dice.roll(3_000);
  const fault = dice.pick(['kill', 'power loss', 'freeze', 'partition'] as const);
  if (fault === 'partition') network.partition(members, instances, outageMs);
  else for (const instance of instances) faults.disable(instance, fault, outageMs);
  return outageMs;
}

async function promoteStandbyOnly(stage: Stage): Promise<void> {
  const { world, faults, operator } = stage;
  const { dice, invariants } = world;
  const { primary } = invariants;
  const standby = world.otherThan(primary);
  if (!operator.isBusy && dice.chance(0.5)) {
    // This member will lack the last entries.
    faults.crashMember(dice.pick(standby.members), 1_000);
    await world.sleep(900);
  }
  invariants.promotionRequested(world.console, primary);
  const outageMs = loseInstances(stage, standby);
  if (dice.chance(0.7)) for (const member of primary.members) faults.crashMember(member, outageMs);
  await runDisturbed(world, STANDBY_ONLY, standby);
}

/** The source is down, cut off, or still running. */
async function failOver(stage: Stage, isSourceLost = stage.world.dice.chance(0.5)): Promise<void> {
  const { world, operator, faults } = stage;
  const { dice, network, invariants, instances } = world;
  const { members } = invariants.primary;
  const outageMs = 5_000 + dice.roll(3_000);
  if (isSourceLost && dice.chance(0.5))
    for (const member of members) faults.crashMember(member, outageMs);
  else if (isSourceLost) {
    world.note('source cut off', world.console, `for ${outageMs} ms`);
    network.partition(members, instances, outageMs);
  }
  for (let attempt = 0; attempt < 6 && !(await operator.failOver()); attempt += 1)
    await world.sleep(500);
}

function abortAfter({ world, operator }: Stage, write: string): void {
  world.listeners.add(function abort(event, host) {
    if (event !== `before ${write}` || !(host instanceof Instance)) return;
    world.listeners.delete(abort);
    world.console.after(5 + world.dice.roll(20), () => void operator.abort(host));
  });
}
