import type { Action } from './action.ts';
import { finishAdoption } from './adoption.ts';
import { checkRecovered, checkUnderFaults } from './checks.ts';
import { failOver } from './failover.ts';
import { finishTrial } from './rehearsal.ts';

/** Ends an episode: checks the damaged pair, ends all faults, and checks that it has recovered. */
export const RECOVER: Action = {
  name: 'recover',
  weight: 0,
  async run(world) {
    await failOver(world);
    await checkUnderFaults(world);
    world.log('  the faults end');
    for (const site of world.sites) {
      await world.network.restore(site.name);
      site.start();
    }
    for (const instance of world.instances) instance.start();
    if (world.episode.isAdopting) await finishAdoption(world);
    await finishTrial(world);
    if (world.episode.hasShrunkStandby && world.episode.hasFaults) world.mayHaveSpares = true;
    await checkRecovered(world);
    await world.gateway?.checkRecovered();
    world.log(
      `  the primary is ${world.primary.name}${world.isPromoted ? ', without a standby' : ''}`,
    );
    world.episode = { instanceLosses: 0 };
    world.clients.start();
  },
};
