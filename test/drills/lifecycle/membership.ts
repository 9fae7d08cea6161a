import { ok } from 'node:assert/strict';
import { type ListedMember, membersListedBy } from '../../kit/peer-port.ts';
import { type Action, isAdopted, POSITIONS, ROLES } from './action.ts';
import type { Member } from './member.ts';
import { ensure, removeListed, stop } from './procedures.ts';
import type { Site } from './site.ts';
import type { World } from './world.ts';

/* Changes of either cluster's members, through etcd's API alone. */

/** A cluster's only member can leave only after another has joined. */
export const REPLACE: Action = {
  name: 'replace',
  weight: 4,
  args: [ROLES, POSITIONS],
  needsHealthyPair: true,
  // The manual setup has no URL for a further virtual member.
  isPossible: ({ isPromoted, isManual, standby }, { args: [role] }) =>
    role === 'primary' || !(isPromoted || (isManual && standby.members.length === 1)),
  async run(world, { args: [role, position] }) {
    const site = world.site(role);
    const old = site.at(Number(position));
    const size = site.members.length;
    if (size === 1) await addMember(world, site);
    if (size > 2) await old.kill();
    await removeMember(world, site, old);
    if (size > 1) await addMember(world, site);
    // Only replica mode follows the members' client URLs.
    for (const instance of world.isReplica ? [] : world.instances) {
      await stop(world, instance);
      world.configure(instance);
      instance.start();
    }
  },
};

/**
 * Adds members, or removes the oldest, until the cluster has the size. With `killed`, the active
 * instance crashes as each change begins to show in the member list.
 */
export const RESIZE: Action = {
  name: 'resize',
  weight: 14,
  args: [
    ['standby', ...ROLES],
    ['1', '1', '2', '3', '4', '5'],
    ['voter', 'learner'],
    ['once', 'once', 'killed'],
  ],
  needsHealthyPair: true,
  appliesTo: isAdopted,
  isPossible: (world, { args: [role, size] }) =>
    (role === 'primary' || !world.isPromoted) && world.site(role).members.length !== Number(size),
  async run(world, { args: [role, size, joinsAs, style] }) {
    const site = world.site(role);
    // By default etcd allows one learner, and a source has etcd-syncer's.
    const isLearner = joinsAs === 'learner' && (role === 'standby' || world.isPromoted);
    const change = (): Promise<void> =>
      site.members.length < Number(size)
        ? addMember(world, site, isLearner)
        : removeMember(world, site, site.at(0));
    while (site.members.length !== Number(size))
      await (style === 'killed' ? crashDuring(world, site, change) : change());
  },
};

async function crashDuring(world: World, site: Site, change: () => Promise<void>): Promise<void> {
  const { server } = site.at(site.members.length - 1);
  const list = async (): Promise<string> => JSON.stringify(await membersListedBy(server));
  const before = await list();
  const crash = async (): Promise<void> => {
    await world.until('the member list to change', async () => (await list()) !== before);
    const [active] = await world.observe();
    world.episode.hasFaults = true;
    world.episode.instanceLosses += 1;
    await active?.instance.kill();
    active?.instance.start();
  };
  await Promise.all([change(), crash()]);
}

async function addMember(world: World, site: Site, isLearner = false): Promise<void> {
  const voters = site.members;
  const member = await site.createMember();
  const peerURLs = member.server.advertisedPeerUrl.split(',');
  await world.eventually(`site ${site.name} to add ${member.name}`, async () => {
    // A request that timed out may have taken effect, and left a single member without a quorum.
    if (!(await entryAt(site.any, member)))
      await site.any.call('Cluster/MemberAdd', { peerURLs, isLearner });
    for (const voter of voters) ok(await entryAt(voter, member), `${voter.name} does not list it`);
  });
  const otherUrls = (await site.others()).map(other => other.peerURLs.join());
  member.bootstrap(site.initialCluster(otherUrls), 'existing');
  let turn = 0;
  await world.eventually(`${member.name} to join`, async () => {
    const entry = await entryAt(site.any, member);
    // With auth, some etcd releases promote a learner only at the leader, so the members take turns.
    if (entry?.isLearner)
      await site.at(turn++ % voters.length).call('Cluster/MemberPromote', { ID: entry.id });
    await member.revision();
  });
}

async function removeMember(world: World, site: Site, old: Member): Promise<void> {
  site.members = site.members.filter(member => member !== old);
  if (site === world.standby) world.episode.hasShrunkStandby = true;
  old.server.expectExit();
  await removeListed(world, site, listed => isEntryOf(old, listed));
  await old.kill();
  // etcd forgets a removal in a crash, unless an entry has followed it.
  await ensure(world, site, 'Maintenance/Alarm', {});
}

async function entryAt({ server }: Member, member: Member): Promise<ListedMember | undefined> {
  return (await membersListedBy(server)).find(listed => isEntryOf(member, listed));
}

function isEntryOf({ server }: Member, { peerURLs }: ListedMember): boolean {
  return peerURLs.join() === server.advertisedPeerUrl;
}
