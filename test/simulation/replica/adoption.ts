import assert from 'node:assert';
import type { Context } from '../../../src/config/context.ts';
import { adoptDestination } from '../../../src/replica/adopt/adopt.ts';
import { releaseStandby } from '../../../src/replica/adopt/release-standby.ts';
import type { Disk } from '../machine/disk.ts';
import { Faults } from './faults.ts';
import { DATA_DIR, type Instance } from './instance.ts';
import { STRAY_KEY } from './invariants.ts';
import type { Operator } from './operator.ts';
import { FAULTS } from './plan.ts';
import type { Cluster, World } from './world.ts';

/* Adoption by `run`, and the commands `adopt` and `leave --release-standby`. */

export const STEPS = ['reserving', 'adopting', 'fencing', 'checking', 'preparing', 'rolling-back'];
const ADOPTION_MS = 150_000;
const MAX_RUNS = 30;

/** Returns false if a client's write has ruled the adoption out. */
export async function adoptUnderFaults(world: World, operator: Operator): Promise<boolean> {
  const { dice } = world;
  const planned = Array.from({ length: dice.roll(4) }, () => dice.weighted(FAULTS));
  const faults = new Faults(world, operator, planned);
  if (dice.chance(0.5))
    faults.crashPoints.add(`${dice.pick(['before', 'after'])} adoption ${dice.pick(STEPS)}`);
  if (dice.chance(0.1)) writeDuring(world, dice.pick(STEPS.slice(0, 3)));
  const isAdopted = await untilAdopted(world);
  faults.stop();
  return isAdopted;
}

export function writeDuring(world: World, step: string): void {
  const { dice, clusters, console, listeners } = world;
  listeners.add(function write(event) {
    if (event !== `before adoption ${step}`) return;
    listeners.delete(write);
    console.after(dice.roll(20), () => void world.write(dice.pick(clusters[1].members), STRAY_KEY));
  });
}

/** An adoption waits for the source's first write. */
export async function writeAtSource(world: World): Promise<void> {
  const [{ members }] = world.clusters;
  for (; members.every(({ state }) => state.store.revision === 1); await world.sleep(100))
    world.write(world.dice.pick(members));
}

/** Returns false after a stray write, once both clusters have their own members again. */
export async function untilAdopted(world: World): Promise<boolean> {
  const { clusters, invariants } = world;
  await writeAtSource(world);
  const isAdopted = (): boolean => invariants.independent === undefined;
  const isRefused = (): boolean =>
    world.countOf('stray write') > 0 &&
    world.countOf('exit with ADOPTION_REFUSED') > 0 &&
    clusters.every(isOrdinary);
  assert(await world.until(() => isAdopted() || isRefused(), ADOPTION_MS), 'the adoption hangs');
  return isAdopted();
}

/** Stops the service, starts again with the standby as the manual says, and starts the service. */
export async function overwriteStandby(
  world: World,
  releases: boolean,
  host = world.dice.pick(world.instances),
): Promise<void> {
  const { instances, invariants } = world;
  const standby = world.otherThan(invariants.primary);
  for (const instance of instances) {
    instance.isDisabled = true;
    if (instance.isUp) instance.crash();
  }
  invariants.allowsSnapshots = true;
  Object.assign(standby, { hasWatches: false });
  if (releases) {
    invariants.independent = standby;
    // The standby's clients give up on their writes.
    await world.sleep(10_000);
    await insistOn(world, host, context => releaseStandby(context, new AbortController().signal));
    assert(await world.until(() => world.clusters.every(isOrdinary), 30_000), 'no release');
  }
  const request = { overwrite: standby.id, force: releases, confirm: async () => undefined };
  await insistOn(world, host, context =>
    adoptDestination(context, { ...request, signal: new AbortController().signal }),
  );
  for (const instance of [host, ...instances.filter(each => each !== host)]) {
    instance.isDisabled = false;
    if (instance !== host) instance.updateEndpoints();
    instance.restartOn(instance === host ? host.disk : withSavedDataOnly(instance.disk));
    await world.until(() => host.isReady, 60_000);
  }
}

function withSavedDataOnly(disk: Disk): Disk {
  for (const path of disk.below(DATA_DIR))
    if (!path.includes('/failback-')) disk.entries.delete(path);
  return disk;
}

/** Repeats a command until it succeeds, and kills its first run now and then. */
async function insistOn(
  world: World,
  host: Instance,
  command: (context: Context) => Promise<unknown>,
): Promise<void> {
  const { dice, console } = world;
  if (dice.chance(0.4))
    console.after(dice.roll(4_000), () => host.isDisabled && host.isUp && host.crash());
  for (let runs = 0; runs < MAX_RUNS; runs += 1) {
    const outcome = await host.runCommand(command);
    if (outcome === 'done' || outcome.includes('which seeds it')) return;
    await world.sleep(dice.roll(2_000));
  }
  throw new Error('a command keeps failing');
}

function isOrdinary({ members }: Cluster): boolean {
  return members.every(
    ({ membership, hasLeader }) => hasLeader && membership.members.size === members.length,
  );
}
