import { Auditor } from '../archive/auditor.ts';
import { recoverArchive } from '../archive/recovery.ts';
import { Administrator } from './administrator.ts';
import { Backups } from './backups.ts';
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
  readonly backups: Backups;
  /** Only with an archive. */
  readonly auditor: Auditor | undefined;
  readonly copier: Copier | undefined;
  /** Starts every machine, and returns when the pair replicates from its first primary. */
  launch(): Promise<void>;
  /** Lets the operator recover the pair and the archive, of which the service may have one or both. */
  recover(options?: Parameters<Operator['recover']>[0]): Promise<void>;
}

/** Returns once the primary has some data. */
export async function openStage(world: World): Promise<Stage> {
  const { setup, machines } = world;
  const judge = new Judge(world);
  const clients = new Clients(world, judge);
  world.populate();
  const auditor = setup.archive && new Auditor(world, setup.archive);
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
  const recover: Stage['recover'] = async options => {
    if (world.hasStandby) await operator.recover(options);
    if (auditor) await recoverArchive(stage, auditor);
  };
  const launch = async (): Promise<void> => {
    for (const machine of [...world.services, ...world.gateways]) machine.start();
    await copier?.start();
    void auditor?.confirmKey();
    // A new instance's advice includes a failover, for the case that all others are lost.
    await recover({ followsPrimary: true });
    if (setup.hasChangingUsers) void administrator.keepChanging();
  };
  const stage: Stage = {
    world,
    judge,
    clients,
    operator,
    administrator,
    copier,
    backups: new Backups(world),
    auditor,
    launch,
    recover,
  };
  return stage;
}
