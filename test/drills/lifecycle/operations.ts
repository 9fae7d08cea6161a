import { type Action, isReplica, ROLES } from './action.ts';
import { ADOPT, OVERWRITE } from './adoption.ts';
import { attempt, insist } from './commands.ts';
import { RELEASE, STANDBY_ONLY } from './disasters.ts';
import { failOver, switchClients } from './failover.ts';
import type { Step } from './life.ts';
import { REPLACE, RESIZE } from './membership.ts';
import { stop } from './procedures.ts';
import { REVERSE } from './reverse.ts';
import type { World } from './world.ts';

/** What an operator does on purpose. */
export const OPERATIONS: readonly Action[] = [
  {
    name: 'switchover',
    weight: 10,
    phases: ['adopting', 'fencing', 'fencing', 'claiming', 'promoting'],
    responses: ['abort', 'failover', 'release'],
    movesRecord: true,
    from: 'replicating',
    appliesTo: isReplica,
    isPossible: world => !world.isPromoted && hasInstance(world),
    run: changeRoles,
  },
  {
    name: 'abort',
    weight: 0,
    args: [['command', 'ctrl-c']],
    isPossible: world => world.isMidOperation && hasInstance(world),
    async run(world, { args: [how] }) {
      const { name = '', command } = world.episode.operation ?? {};
      // The interrupted command follows the rollback, which may last until the faults end.
      if (how === 'ctrl-c' && name === 'switchover') void command?.kill('SIGINT');
      else await attempt(world, [name, '--abort']);
    },
  },
  {
    name: 'failover',
    weight: 5,
    args: [['dead', 'cut']],
    phases: ['draining', 'ending'],
    from: 'replicating',
    to: 'promoted',
    isPossible: ({ isPromoted, episode }) => !isPromoted && episode.trial?.clusterId === undefined,
    async run(world, { args: [disaster], phase }) {
      const { primary, episode } = world;
      episode.hasFaults = true;
      episode.abandoned = primary;
      await world.network.partition();
      await (disaster === 'dead' ? primary.kill() : world.network.cut(primary.name));
      await failOver(world, phase);
    },
  },
  STANDBY_ONLY,
  RELEASE,
  {
    name: 'promote',
    weight: 1,
    from: 'replicating',
    to: 'promoted',
    needsHealthyPair: true,
    isPossible: world => !world.isPromoted,
    async run(world) {
      await world.clients.stop();
      await insist(world, ['promote']);
      await switchClients(world);
      world.clients.start();
    },
  },
  {
    name: 'failback',
    weight: 30,
    phases: ['adopting', 'fencing', 'saving', 'seeding'],
    responses: ['abort'],
    from: 'promoted',
    to: 'replicating',
    appliesTo: isReplica,
    isPossible: world => world.isPromoted && hasInstance(world),
    run: changeRoles,
  },
  REVERSE,
  {
    name: 'takeover',
    weight: 4,
    args: [['SIGTERM', 'SIGKILL']],
    from: 'replicating',
    appliesTo: ({ instances }) => instances > 1,
    async run(world, { args: [signal] }) {
      const [active] = await world.observe();
      world.episode.hasFaults = true;
      world.episode.instanceLosses += 1;
      if (active === undefined) return;
      await (signal === 'SIGTERM' ? stop(world, active.instance) : active.instance.kill());
    },
  },
  ADOPT,
  OVERWRITE,
  REPLACE,
  RESIZE,
  {
    name: 'defrag',
    weight: 1,
    args: [ROLES],
    from: 'replicating',
    needsHealthyPair: true,
    isPossible: world => !world.isPromoted,
    async run(world, { args: [role] }) {
      for (const member of world.site(role).members) {
        await world.eventually(`${member.name} to defragment`, async () => {
          await member.revision();
          await member.call('Maintenance/Defragment');
        });
      }
    },
  },
  {
    name: 'compact',
    weight: 2,
    isPossible: world => world.primary.hasQuorum && !world.isMidOperation,
    async run(world) {
      const member = world.primary.any;
      await world.eventually('the primary to compact', async () => {
        await member.call('KV/Compact', { revision: await member.put('/compacted', '') });
      });
    },
  },
];

function hasInstance({ instances }: World): boolean {
  return instances.some(({ isRunning }) => isRunning);
}

/** A healthy pair must carry out a switchover or failback. Any other may refuse it. */
async function changeRoles(world: World, { name, phase }: Step): Promise<void> {
  const args = [name, '--yes'];
  await (world.isHealthy ? insist(world, args, { phase }) : attempt(world, args, phase));
}
