import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type SuggestedCommand, suggestedCommands } from '../../kit/suggested-commands.ts';
import { type Action, isReplica } from './action.ts';
import { describe } from './checks.ts';
import { failOver } from './failover.ts';
import type { Instance } from './instance.ts';
import { finishTrial, REHEARSE } from './rehearsal.ts';
import { outputOf, REVERSE } from './reverse.ts';
import type { World } from './world.ts';

/*
 * An instance goes down during a rehearsal, and misses its end and further operations. It returns
 * alone, and the operator runs the first or the last command that its status suggests.
 */

/** Long enough for the takeover of a rehearsal. */
const ALONE_MS = 12_000;

/** It misses a failover, and returns with the old primary. */
const UNTIL_FAILOVER: Action = {
  name: 'sleeping-instance',
  weight: 8,
  args: [
    ['active', 'passive'],
    ['first', 'last'],
  ],
  from: 'replicating',
  to: 'promoted',
  needsHealthyPair: true,
  appliesTo: ({ instances }) => instances > 1,
  isPossible: world => !world.isPromoted && world.secondPair === undefined,
  async run(world, { args: [role, choice] }) {
    const sleeper = await fallAsleep(world, role);
    await losePrimary(world, sleeper);
    await returnAlone(world, sleeper, choice);
  },
};

/**
 * It also misses a failback and a second failover, so the source in its data directory is the primary
 * again. Only a mirror can fail back while an instance is down.
 */
const UNTIL_ROUND_TRIP: Action = {
  ...UNTIL_FAILOVER,
  name: 'sleeping-round-trip',
  appliesTo: conditions =>
    !isReplica(conditions) && conditions.instances > 1 && conditions.failback === 'in-place',
  async run(world, { args: [role, choice] }) {
    const sleeper = await fallAsleep(world, role);
    await losePrimary(world, sleeper);
    world.standby.start();
    await REVERSE.run(world, { name: REVERSE.name, args: ['once'] });
    await untilReplicating(world);
    await losePrimary(world, sleeper);
    await returnAlone(world, sleeper, choice);
  },
};

export const SLEEPING_INSTANCES: readonly Action[] = [UNTIL_FAILOVER, UNTIL_ROUND_TRIP];

async function fallAsleep(world: World, role: string | undefined): Promise<Instance> {
  await REHEARSE.run(world, { name: REHEARSE.name, args: ['once'] });
  const sleeper = await world.eventually('every instance to protect the rehearsal', async () => {
    const views = await world.observe();
    for (const { status } of views) {
      // A mirror's passive instance does not report the rehearsal.
      const isWarmMirror = !world.isReplica && status.ha?.passive?.warm;
      ok(isWarmMirror || status.verdict?.text.startsWith('A rehearsal'), describe(status));
    }
    const view = views.at(role === 'active' ? 0 : -1);
    ok(view, 'none responds');
    return view.instance;
  });
  world.episode.hasFaults = true;
  world.episode.instanceLosses += world.instances.length;
  await sleeper.kill();
  await finishTrial(world);
  return sleeper;
}

async function losePrimary(world: World, sleeper: Instance): Promise<void> {
  await world.clients.stop();
  world.episode.abandoned = world.primary;
  await world.primary.kill();
  const others = world.instances.filter(each => each !== sleeper);
  await failOver(world, undefined, others);
}

async function untilReplicating(world: World): Promise<void> {
  const { primary, standby } = world;
  const key = await world.eventually('a write', () => world.clients.write(primary.any));
  await world.eventually('the write to reach the standby', async () =>
    ok(await standby.any.get(standby.keyRoot + key)),
  );
}

/** Without a suggestion, the operator repeats the failover. */
async function returnAlone(
  world: World,
  sleeper: Instance,
  choice: string | undefined,
): Promise<void> {
  const { primary } = world;
  const key = await world.eventually('a write', () => world.clients.write(primary.any));
  for (const instance of world.instances) await instance.kill();
  world.standby.start();
  sleeper.start();
  await sleep(ALONE_MS);
  const status = await sleeper.status();
  world.log(`  ${sleeper.name} reports: ${status?.verdict?.text}. ${status?.verdict?.action}`);
  const suggested = suggestedCommands(status).at(choice === 'first' ? 0 : -1);
  const command = suggested ?? 'promote --accept-loss';
  const hasSucceeded = await obey(world, sleeper, command);
  if (hasSucceeded && command === 'failback' && !world.isReplica) {
    world.isPromoted = false;
    await untilReplicating(world);
  }
  const row = await world.eventually('a read', () => primary.any.get(primary.keyRoot + key));
  ok(row, `\`${command}\` at ${sleeper.name} has rolled the primary back`);
  for (const instance of world.instances) instance.start();
  world.clients.start();
}

/** Returns true if the command succeeds. */
async function obey(
  world: World,
  instance: Instance,
  suggested: SuggestedCommand,
): Promise<boolean> {
  const isFailover = suggested === 'promote --accept-loss';
  const args = [...suggested.split(' '), ...(isFailover ? [] : ['--yes'])];
  const command =
    world.isReplica || isFailover ? instance.command(args) : instance.commandWithOptions(args);
  await world.until(`${suggested} to end`, () => !command.isRunning);
  const code = await command.exited();
  world.log(`  ${suggested} exits with ${code}${code === 0 ? '' : `: ${outputOf(command)}`}`);
  return code === 0;
}
