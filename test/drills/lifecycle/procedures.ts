import { ok } from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { type ListedMember, membersListedBy } from '../../kit/peer-port.ts';
import { LEASE } from './clients.ts';
import { Instance } from './instance.ts';
import { type Member, ROOT } from './member.ts';
import type { Site } from './site.ts';
import type { World } from './world.ts';

/* The manual's procedures. Each names the section that it follows. */

/** replica-mode.md, "Set up the standby", and high-availability.md. */
export async function install(world: World): Promise<void> {
  const { conditions, network, instances, primary, standby, isReplica } = world;
  const logins = isReplica ? ['SOURCE'] : ['SOURCE', 'DEST'];
  for (let i = 0; i < conditions.instances; i += 1)
    instances.push(await Instance.create(`i${i}`, network, conditions.auth ? logins : []));
  for (const site of world.sites) {
    const size = conditions[site.name];
    for (let i = 0; i < size; i += 1) await site.createMember();
    for (let i = 0; isReplica && i <= size; i += 1)
      await instances[i % instances.length]?.addVirtualMember(site.name, network);
    const initial = site.initialCluster(site === standby ? world.virtualUrls(site) : []);
    for (const member of site.members) member.bootstrap(initial, 'new');
  }
  await ensure(world, primary, 'Lease/LeaseGrant', LEASE);
  for (const site of isReplica ? [primary] : world.sites) {
    if (!conditions.auth) continue;
    await ensure(world, site, 'Auth/UserAdd', ROOT);
    await ensure(world, site, 'Auth/RoleAdd', { name: 'root' });
    await ensure(world, site, 'Auth/UserGrantRole', { user: ROOT.name, role: 'root' });
    await ensure(world, site, 'Auth/AuthEnable', {});
  }
  for (const instance of instances) {
    world.configure(instance);
    instance.start();
  }
}

/** Repeats a request until it has taken effect. One that timed out may have done so. */
async function ensure(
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

/** replica-mode.md, "Replace a member". A cluster's only member can leave only after another joined. */
export async function replaceMember(world: World, site: Site, old: Member): Promise<void> {
  const isAlone = site.members.length === 1;
  if (isAlone) await addMember(world, site);
  site.members = site.members.filter(member => member !== old);
  if (isAlone) old.server.expectExit();
  else await old.kill();
  await removeListed(world, site, ({ peerURLs }) =>
    peerURLs.includes(old.server.advertisedPeerUrl),
  );
  await old.kill();
  // etcd forgets a removal in a crash, unless an entry has followed it.
  if (isAlone) await ensure(world, site, 'Maintenance/Alarm', {});
  else await addMember(world, site);
  // Only replica mode follows the members' client URLs.
  for (const instance of world.isReplica ? [] : world.instances) {
    await stop(world, instance);
    world.configure(instance);
    instance.start();
  }
}

/** maintenance.md, "Add a member to the source". */
async function addMember(world: World, site: Site): Promise<void> {
  const member = await site.createMember();
  const url = member.server.advertisedPeerUrl;
  await ensure(world, site, 'Cluster/MemberAdd', { peerURLs: [url] });
  await world.eventually(`every member to list ${member.name}`, async () => {
    for (const { server } of site.running)
      ok(
        (await membersListedBy(server)).some(({ peerURLs }) => peerURLs.includes(url)),
        `${server.name} does not`,
      );
  });
  member.bootstrap(
    site.initialCluster((await site.others()).flatMap(({ peerURLs }) => peerURLs)),
    'existing',
  );
  await world.eventually(`${member.name} to join`, () => member.revision());
}

async function removeListed(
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

/** replica-mode.md, "Recover a lost disk". */
export async function replaceStandbyDisk(world: World, member: Member): Promise<void> {
  const { standby } = world;
  await untilListening(world, standby);
  await member.kill();
  rmSync(member.server.dataDir, { recursive: true });
  const [active] = await world.observe();
  const initial =
    active?.status.replica?.initial_cluster ?? standby.initialCluster(world.virtualUrls(standby));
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

/** maintenance.md, "The disk is lost", and switchover.md, "Afterwards". */
export async function replaceInstanceDisk(world: World, instance: Instance): Promise<void> {
  await instance.loseDisk();
  if (world.instances.length === 1) {
    if (world.isReversed) await removeLearner(world, world.primary);
    world.resetDirection();
  }
  world.configure(instance);
  instance.start();
  await world.eventually(`${instance.name} to start`, () => instance.syncer.status());
}

/** failback.md, "In mirror mode". The instances keep their data directories. */
export async function reverseMirror(world: World): Promise<void> {
  const { instances } = world;
  const [first] = instances;
  ok(first);
  await world.eventually('failback to succeed', async () => {
    const command = first.commandWithOptions(['failback', '--yes']);
    ok((await command.exited()) === 0, command.stderr.slice(-600));
  });
  for (const instance of instances) await instance.kill();
  world.resetDirection();
  world.isPromoted = false;
  for (const instance of instances) {
    world.configure(instance);
    instance.start();
    // An instance that reaches neither cluster when it starts cannot recognize the failback.
    await instance.syncer.until(({ phase }) => phase !== 'starting');
  }
}
