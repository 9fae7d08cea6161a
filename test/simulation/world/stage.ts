import { Administrator } from './administrator.ts';
import { Archive } from './archive.ts';
import { Clients } from './clients.ts';
import { Copier } from './copier.ts';
import { installGateways } from './gateways.ts';
import { Judge } from './judge.ts';
import { Operator } from './operator.ts';
import type { World } from './world.ts';

/** Everything that a schedule acts through. */
export interface Stage {
  readonly world: World;
  readonly judge: Judge;
  readonly clients: Clients;
  readonly operator: Operator;
  readonly administrator: Administrator;
  readonly archive: Archive;
  readonly copier: Copier | undefined;
  /** Starts every machine, and returns when the pair replicates from its first primary. */
  launch(): Promise<void>;
}

/** Returns once the primary has some data. */
export async function openStage(world: World): Promise<Stage> {
  const { setup, machines } = world;
  const judge = new Judge(world);
  const clients = new Clients(world, judge);
  world.populate();
  if (setup.hasGateways) world.gateways.push(...installGateways(world));
  const [, gateway] = world.gateways;
  const copier = setup.copier && gateway && new Copier(world, clients, gateway);
  machines.push(...world.services, ...world.gateways, ...(copier ? [copier.service] : []));
  await world.until(() => world.members.every(({ requests }) => requests.hasPublished), Infinity);
  const administrator = new Administrator(world, judge.access, clients);
  if (setup.auth !== undefined) await administrator.setUp();
  for (let writes = world.dice.pick([0, 5, 15]); writes > 0; writes -= 1) await clients.write();
  clients.start();
  if (setup.hasGateways) world.console.every(500, () => judge.verifyGateways());
  const operator = new Operator(world, judge, clients, administrator, copier);
  const launch = async (): Promise<void> => {
    for (const machine of [...world.services, ...world.gateways]) machine.start();
    await copier?.start();
    // A new instance's advice includes a failover, for the case that all others are lost.
    await operator.recover({ followsPrimary: true });
    if (setup.hasChangingUsers) void administrator.keepChanging();
  };
  return {
    world,
    judge,
    clients,
    operator,
    administrator,
    copier,
    archive: new Archive(world),
    launch,
  };
}
