import { ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Program } from '../../kit/program.ts';
import { type Action, isAdopted } from './action.ts';
import { checkRecovered, checkReleased, RELEASED_KEY } from './checks.ts';
import { killAtEachChange, killAtEachStep } from './commands.ts';
import type { Instance } from './instance.ts';
import { startInstances, stop } from './procedures.ts';
import type { World } from './world.ts';

/* The ways in which a standby is given up, and adopted again. */

const FROM_HEALTHY_PAIR = {
  from: 'replicating',
  needsHealthyPair: true,
  appliesTo: isAdopted,
  isPossible: ({ isPromoted }: World) => !isPromoted,
} as const;

/**
 * `run` adopts an empty cluster. `emptied` replaces the standby under the running instances.
 * `reinstalled` releases it first, and then empties the instances' disks too.
 */
export const ADOPT: Action = {
  ...FROM_HEALTHY_PAIR,
  name: 'adopt',
  weight: 12,
  args: [['emptied', 'reinstalled']],
  phases: ['reserving', 'adopting', 'fencing', 'checking', 'preparing'],
  async run(world, { args: [how], phase }) {
    const { instances, standby, episode } = world;
    await keepWritersAway(world);
    if (how === 'reinstalled') {
      await release(world, await stopAll(world), 'once');
      for (const instance of instances) await instance.loseDisk();
      world.resetDirection();
    }
    const logStarts = instances.map(({ syncer }) => syncer.output.length);
    await standby.create();
    startInstances(world);
    const step = phase ?? 'preparing';
    await world.until(`the adoption to reach ${step}`, () =>
      instances.some(({ syncer }, i) => syncer.output.includes(`"step":"${step}"`, logStarts[i])),
    );
    if (phase === undefined) return await checkAdopted(world);
    episode.hasLostDisk = true;
    for (const instance of instances) instance.mayFailAdoption = true;
  },
};

/** `adopt --overwrite` starts again with the standby, or with the cluster that its release leaves. */
export const OVERWRITE: Action = {
  ...FROM_HEALTHY_PAIR,
  name: 'overwrite',
  weight: 7,
  args: [
    ['released', 'released', 'standby'],
    ['once', 'killed'],
  ],
  async run(world, { args: [what, style] }) {
    const isReleased = what === 'released';
    const clusterId = await world.eventually("the standby's ID", () =>
      world.standby.any.clusterId(),
    );
    await keepWritersAway(world);
    const instance = await stopAll(world);
    if (isReleased) await release(world, instance, style);

    const args = ['adopt', `--overwrite=${clusterId}`, '--yes', '--json'];
    const start = (): Program =>
      instance.commandWithOptions(isReleased ? [...args, '--force'] : args);
    const steps = isReleased ? ['reserving', 'adopting', 'fencing', 'saving'] : ['saving'];
    if (style === 'killed') await killAtEachStep(start, steps);
    const { saved } = JSON.parse(await succeed(world, 'adopt', start));
    const key = isReleased ? RELEASED_KEY : '/ledger/';
    ok(readFileSync(saved).includes(key), `the saved snapshot lacks ${key}`);

    for (const other of world.instances) if (other !== instance) await other.loseDisk();
    startInstances(world);
    await checkAdopted(world);
  },
};

/** Once the faults have ended, starts each instance again that exits because of them. */
export async function finishAdoption(world: World): Promise<void> {
  await world.eventually('the adoption to end', async () => {
    for (const instance of world.instances) instance.start();
    for (const instance of world.instances) {
      const { phase, verdict } = await instance.syncer.status();
      ok(
        ['replicating', 'passive'].includes(phase),
        `${instance.name} is ${phase}, "${verdict?.text}" ${verdict?.detail}`,
      );
    }
  });
  for (const instance of world.instances) instance.mayFailAdoption = false;
}

/** Returns once no write to the standby is in flight. The primary's clients continue. */
async function keepWritersAway({ clients, episode }: World): Promise<void> {
  await clients.stop();
  episode.isAdopting = true;
  clients.start();
}

async function checkAdopted(world: World): Promise<void> {
  await checkRecovered(world);
  world.episode.isAdopting = false;
  world.clients.start();
}

/** Returns the instance that was active. It stops last, so that no other takes over. */
async function stopAll(world: World): Promise<Instance> {
  const [active, ...passive] = await world.observe();
  ok(active, 'no instance responds');
  for (const { instance } of [...passive, active]) await stop(world, instance);
  return active.instance;
}

async function release(world: World, instance: Instance, style: string | undefined): Promise<void> {
  const start = (): Program => instance.commandWithOptions(['leave', '--release-standby']);
  if (style === 'killed') await killAtEachChange(start, world.standby.any);
  await succeed(world, 'leave', start);
  // The outcome must survive a power loss, with no write since.
  if (style === 'killed') await world.standby.kill();
  world.standby.start();
  await checkReleased(world);
}

/** Repeats a command that may time out on a busy machine, and returns its output. */
async function succeed(world: World, name: string, start: () => Program): Promise<string> {
  let command: Program | undefined;
  return await world.eventually(`${name} to succeed`, async () => {
    command ??= start();
    ok(!command.isRunning, `it is still running: ${command.stderr.slice(-600)}`);
    if ((await command.exited()) === 0) return command.stdout;
    const reason = command.stderr.trim().slice(-600);
    command = undefined;
    world.log(`  ${name}: ${reason}`);
    throw new Error(reason);
  });
}
