import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type SuggestedCommand, suggestedCommands } from '../../kit/suggested-commands.ts';
import { type Action, isReplica } from './action.ts';
import { describe } from './checks.ts';
import { failOver } from './failover.ts';
import type { Instance } from './instance.ts';
import { finishTrial, REHEARSE } from './rehearsal.ts';
import type { World } from './world.ts';

/** Long enough for the takeover of a rehearsal. */
const ALONE_MS = 12_000;

/**
 * An instance goes down during a rehearsal, and misses its end and a failover. It returns with the
 * old primary, and the operator runs the first or the last command that its status suggests, or else
 * repeats the failover.
 */
export const SLEEPING_INSTANCE: Action = {
  name: 'sleeping-instance',
  weight: 8,
  args: [
    ['active', 'passive'],
    ['first', 'last'],
  ],
  from: 'replicating',
  to: 'promoted',
  needsHealthyPair: true,
  appliesTo: conditions => isReplica(conditions) && conditions.instances > 1,
  isPossible: world => !world.isPromoted,
  async run(world, { args: [role, choice] }) {
    await REHEARSE.run(world, { name: REHEARSE.name, args: ['once'] });
    const sleeper = await world.eventually('every instance to protect the rehearsal', async () => {
      const views = await world.observe();
      for (const { status } of views)
        ok(status.verdict?.text.startsWith('A rehearsal'), describe(status));
      const view = views.at(role === 'active' ? 0 : -1);
      ok(view, 'none responds');
      return view.instance;
    });
    world.episode.hasFaults = true;
    world.episode.instanceLosses += world.instances.length;
    await sleeper.kill();
    await finishTrial(world);
    await world.clients.stop();
    world.episode.abandoned = world.primary;
    await world.primary.kill();
    await failOver(
      world,
      undefined,
      world.instances.filter(each => each !== sleeper),
    );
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
    await obey(world, sleeper, command);
    const row = await world.eventually('a read', () => primary.any.get(primary.keyRoot + key));
    ok(row, `\`${command}\` at ${sleeper.name} has rolled the primary back`);
    for (const instance of world.instances) instance.start();
    world.clients.start();
  },
};

async function obey(world: World, instance: Instance, suggested: SuggestedCommand): Promise<void> {
  const flags = suggested === 'promote --accept-loss' ? [] : ['--yes'];
  const command = instance.command([...suggested.split(' '), ...flags]);
  await world.until(`${suggested} to end`, () => !command.isRunning);
  world.log(`  ${suggested} exits with ${await command.exited()}`);
}
