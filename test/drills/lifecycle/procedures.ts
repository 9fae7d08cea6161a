import { ok } from 'node:assert/strict';
import { type ListedMember, membersListedBy } from '../../kit/peer-port.ts';
import { isAdopted, isShared } from './action.ts';
import { LEASE } from './clients.ts';
import { Instance } from './instance.ts';
import { type Member, ROOT } from './member.ts';
import type { Site } from './site.ts';
import type { World } from './world.ts';

/* The manual's procedures. Each names the section that it follows. */

/** standby.md, and "Several instances" in maintenance.md. Starts no instance. */
export async function install(world: World): Promise<void> {
  const { conditions, network, instances, primary, standby, isReplica } = world;
  const logins = isReplica ? ['SOURCE'] : ['SOURCE', 'DEST'];
  for (let i = 0; i < conditions.instances; i += 1)
    instances.push(
      await Instance.create(
        `i${i}`,
        await network.addInstanceHost(),
        conditions.auth ? logins : [],
      ),
    );
  for (const site of world.sites) {
    for (let i = 0; i < conditions[site.name]; i += 1) await site.createMember();
    await site.create(site === standby && world.isManual ? world.manualUrls(site) : []);
  }
  await ensure(world, primary, 'Lease/LeaseGrant', LEASE);
  // Two empty clusters do not show which is the primary, and a prefix without keys is a warning.
  if (isAdopted(conditions) || isShared(conditions))
    await world.eventually('a write', () => world.clients.write(primary.any));
  for (const site of isReplica ? [primary] : world.sites) {
    if (!conditions.auth) continue;
    await ensure(world, site, 'Auth/UserAdd', ROOT);
    await ensure(world, site, 'Auth/RoleAdd', { name: 'root' });
    await ensure(world, site, 'Auth/UserGrantRole', { user: ROOT.name, role: 'root' });
    await ensure(world, site, 'Auth/AuthEnable', {});
  }
}

/** Starts the stopped instances, with the current addresses. */
export function startInstances(world: World): void {
  for (const instance of world.instances) {
    world.configure(instance);
    instance.start();
  }
}

/** Repeats a request until it has taken effect. One that timed out may have done so. */
export async function ensure(
  world: World,
  site: Site,
  method: string,
  request: Record<string, unknown>,
): Promise<void> {
  await world.eventually(`site ${site.name} to accept ${method}`, async () => {
    try {
      await site.any.call(method, request);
    } catch (error) {
      if (!String(error).includes('already exists')) throw error;
    }
  });
}

export async function removeListed(
  world: World,
  site: Site,
  matches: (member: ListedMember) => boolean,
): Promise<void> {
  await world.eventually(`site ${site.name} to remove a member`, async () => {
    await site.any.revision();
    for (const { id } of (await membersListedBy(site.any.server)).filter(matches))
      await site.any.call('Cluster/MemberRemove', { ID: id });
  });
}

async function removeLearner(world: World, site: Site): Promise<void> {
  await removeListed(world, site, ({ isLearner }) => isLearner === true);
}

/** troubleshooting.md, "A member of the standby has lost its data". */
export async function replaceStandbyDisk(world: World, member: Member): Promise<void> {
  const { standby } = world;
  await untilListening(world, standby);
  const virtualUrls = await world.eventually(
    'the standby to list its virtual members',
    async () => {
      const urls = await standby.virtualUrls();
      ok(urls.length > standby.members.length, `it lists only [${urls}]`);
      return urls;
    },
  );
  await member.loseDisk();
  const [active] = await world.observe();
  const initial = active?.status.replica?.initial_cluster ?? standby.initialCluster(virtualUrls);
  member.bootstrap(initial, standby.members.length > 1 ? 'existing' : 'new');
  await untilListening(world, standby);
}

export async function stop(world: World, instance: Instance): Promise<void> {
  const stopping = instance.kill('SIGTERM');
  await world.eventually(`${instance.name} to stop`, async () =>
    ok(!instance.isRunning, 'it is still running'),
  );
  await stopping;
}

export async function untilListening(world: World, site: Site): Promise<void> {
  for (const { server, name } of site.running)
    await world.eventually(`${name} to listen`, () => membersListedBy(server));
}

/** troubleshooting.md, "Rebuild the data directory", and move.md, "After a switchover". */
export async function replaceInstanceDisk(world: World, instance: Instance): Promise<void> {
  await instance.loseDisk();
  // In mirror mode, the clusters tell a new instance the direction.
  if (world.isReplica && world.instances.length === 1) {
    if (world.isReversed) await removeLearner(world, world.primary);
    world.resetDirection();
  }
  world.configure(instance);
  instance.start();
  await world.eventually(`${instance.name} to start`, () => instance.syncer.status());
}
