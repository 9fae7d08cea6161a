import { required } from '../../../src/base/util/required.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import type { Host } from '../machine/host.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';
import type { World } from './world.ts';

/* What goes wrong. Each accident resolves when it is over, although its damage may remain. */

type Accident = (stage: Stage) => Promise<void> | void;

const BUMP = 1_000_000;
/** Long enough for a takeover. */
const REBOOT_MS = 8_000;
const UNOBSERVED_MS = 20_000;

const OF_SERVICES = {
  'service outage': ({ world }) => powerOff(world, someServices(world)),
  'machines rebooted in turn': async ({ world }) => {
    for (const service of world.dice.shuffled(world.services)) {
      await service.outage(REBOOT_MS);
      await world.sleep(REBOOT_MS);
    }
  },
  'service restarted': ({ world }) => world.dice.pick(world.services).restart(),
  'service killed': ({ world }) => world.dice.pick(world.services).running?.crash(),
  'neighbor restarted': async ({ world }) => {
    for (const each of world.machines.filter(each => !world.services.includes(each)))
      await each.restart();
  },
  'service frozen': async ({ world }) => {
    const { running } = world.dice.pick(world.services);
    running?.freeze();
    await world.sleep(duration(world));
    running?.thaw();
  },
  'directory lost': ({ world, judge }) =>
    powerOff(world, someServices(world), service =>
      judge.destroy(undefined, () => service.replaceDisk()),
    ),
  'directory outdated': ({ world, judge, backups }) =>
    powerOff(world, someServices(world), service =>
      judge.destroy(undefined, () => service.replaceDisk(backups.diskOf(service))),
    ),
  'option left in the file': ({ world }) => {
    const value = world.dice.pick(['prune', 'merge']);
    if (world.setup.mode !== 'mirror') return;
    world.note(`option ${value}`);
    for (const { options } of world.services) options['on-nonempty'] = value;
  },
  'option removed from the file': async ({ world }) => {
    for (const machine of world.machines.filter(({ options }) => 'on-nonempty' in options)) {
      delete machine.options['on-nonempty'];
      await machine.restart();
    }
  },
} satisfies Record<string, Accident>;

/** Each replaces a cluster's data. */
export const REPLACEMENTS = {
  restored: stage => restore(stage, {}),
  'restored with a bump': stage => restore(stage, { bumpRevision: BUMP }),
  'restored under a new ID': stage =>
    restore(stage, { bumpRevision: BUMP, newClusterId: stage.world.newClusterId() }),
  emptied: stage => replaceData(stage, cluster => cluster.wipe()),
  'rebuilt under a new ID': stage =>
    replaceData(stage, cluster => cluster.wipe({ newClusterId: stage.world.newClusterId() })),
  'disks rolled back': stage =>
    replaceData(stage, cluster => cluster.rollBack(stage.backups.backupOf(cluster).image)),
  'forced from an older disk': stage =>
    stage.world.dice.chance(0.5) ? force(stage) : forceUnobserved(stage),
} satisfies Record<string, Accident>;

const OF_MEMBERS = {
  'member lacks writes': ({ world }) => {
    const { primary, corrupt, dice } = world;
    if (primary.members.length < 3 || corrupt.size > 0) return;
    const member = (dice.chance(0.5) ? primary.leader : undefined) ?? dice.pick(primary.members);
    corrupt.add(member);
    member.dropWrites(dice.pick([1, 5]));
  },
  'member crash': async ({ world }) => {
    const member = world.dice.pick(world.members);
    if (!member.isUp) return;
    member.crash();
    await world.sleep(duration(world));
    if (!member.isUp && world.members.includes(member)) member.start();
  },
  'learner removed': async ({ world, clients }) => {
    for (const id of world.stateOf(world.primary).membership.learners)
      await clients.clientOf(world.primary).removeMember(id);
  },
} satisfies Record<string, Accident>;

const OF_THE_NETWORK = {
  'cluster unreachable': ({ world }) => cut(world, world.dice.pick(world.clusters).members),
  'member unreachable': ({ world }) => cut(world, [world.dice.pick(world.members)]),
  'sites cut apart': ({ world }) => {
    const [one = [], other] = world.clusters.map(cluster => world.siteOf(cluster));
    return cut(world, one, other);
  },
  'machine cut off': ({ world }) =>
    cut(world, [world.dice.pick(world.machines)], world.dice.pick(world.clusters).members),
  'client ports firewalled': async ({ world }) => {
    const members = world.dice.pick(world.clusters).members.filter(() => world.dice.chance(0.7));
    for (const member of members) member.isFirewalled = true;
    await world.sleep(duration(world));
    for (const member of members) member.isFirewalled = false;
  },
  'lossy network': async ({ world }) => {
    world.network.faultRate = 0.03;
    await world.sleep(duration(world));
    world.network.faultRate = 0;
  },
} satisfies Record<string, Accident>;

const OF_CLIENTS = {
  'burst of writes': async ({ world, clients }) => {
    for (let left = world.dice.pick([15, 60]); left > 0 && !clients.isFenced; left -= 1)
      if (!(await clients.write())) return;
  },
  compaction: async ({ world, clients }) => {
    await clients.clientOf(world.primary).compact(world.stateOf(world.primary).store.revision);
  },
  'writes at the standby': async ({ world, clients }) => {
    const pauseMs = world.dice.pick([0, 400]);
    for (let left = world.dice.pick([1, 3, 15]); left > 0; left -= 1, await world.sleep(pauseMs))
      await clients.strayWrite(world.standby);
  },
} satisfies Record<string, Accident>;

/** These follow a promotion, while the old primary still accepts writes. */
export const AFTERMATH = {
  'gateway restarted in a partition': async ({ world }) => {
    if (world.gateways.length === 0) return;
    const gateway = world.dice.pick(world.gateways);
    await world.sleep(2_000);
    await Promise.all([cut(world, [gateway], world.primary.members), gateway.restart()]);
  },
  'forgotten client': ({ world, clients }) => {
    const old = world.standby;
    const listener = (event: string): void => {
      if (event !== 'failback begins' || old !== world.standby) return;
      world.listeners.delete(listener);
      world.console.after(world.dice.roll(3_000), () => void clients.strayWrite(old));
    };
    world.listeners.add(listener);
  },
} satisfies Record<string, Accident>;

export const GROUPS = [OF_SERVICES, REPLACEMENTS, OF_MEMBERS, OF_THE_NETWORK, OF_CLIENTS];
export const ACCIDENTS = {
  ...OF_SERVICES,
  ...REPLACEMENTS,
  ...OF_MEMBERS,
  ...OF_THE_NETWORK,
  ...OF_CLIENTS,
};
export type AccidentName = keyof typeof ACCIDENTS;

export function duration({ dice }: World): number {
  return dice.roll(dice.pick([500, 5_000, 20_000, 20_000]));
}

function someServices({ dice, services }: World): readonly Service[] {
  return dice.chance(0.5) ? services : [dice.pick(services)];
}

async function powerOff(
  world: World,
  services: readonly Service[],
  meanwhile?: (service: Service) => void,
): Promise<void> {
  const outages = services.map(service => service.outage(duration(world)));
  for (const service of services) meanwhile?.(service);
  await Promise.all(outages);
}

/** The applications stay connected. */
function cut(world: World, some: readonly Host[], others?: readonly Host[]): Promise<void> {
  const durationMs = duration(world);
  world.network.partition(some, others ?? [...world.members, ...world.machines], durationMs);
  return world.sleep(durationMs);
}

function restore(stage: Stage, options: Parameters<ModelCluster['restore']>[1]): void {
  replaceData(stage, cluster => cluster.restore(stage.backups.backupOf(cluster).state, options));
}

function force(stage: Stage): void {
  replaceData(stage, cluster => {
    cluster.rollBack(stage.backups.backupOf(cluster).image);
    // To force the standby is to promote it by hand.
    if (cluster !== stage.world.primary) return;
    cluster.forceNewCluster(required(cluster.members[0], 'a member'));
    stage.world.forgetRetiredMembers();
  });
}

/** The disaster has hit the services too, and they return after the applications. */
async function forceUnobserved(stage: Stage): Promise<void> {
  const { world, clients } = stage;
  const outages = world.services.map(service => service.outage(UNOBSERVED_MS));
  force(stage);
  const untilMs = world.now + UNOBSERVED_MS;
  for (let left = 100; left > 0 && world.now < untilMs && !clients.isFenced; left -= 1)
    if (!(await clients.write())) await world.sleep(500);
  await Promise.all(outages);
}

function replaceData({ world, judge }: Stage, replace: (cluster: ModelCluster) => void): void {
  const cluster = world.dice.chance(0.7) || !world.hasStandby ? world.primary : world.standby;
  if (world.lostSite !== undefined) return;
  world.log(world.console, `the data of ${cluster.name} is replaced`);
  judge.destroy(cluster, () => replace(cluster));
}
