import type { Side } from '../../../base/model/side.ts';
import type { ListedMember, MemberList } from '../../../status/member-list.ts';
import { OLD_SOURCE_STATES } from '../../../status/old-source-status.ts';
import { configurationIn, hasLearner, hasLostSource } from '../figures.ts';
import { hasReturned, type Situation } from '../situation.ts';
import { configuredName, type Status } from '../status.ts';
import type { ClusterOverview, MemberOverview } from './types.ts';

/* Merges the polled member lists with what replication knows of the members, which is newer. Pure. */

type Role = ClusterOverview['role'];

const ROLES: Readonly<Record<Situation, readonly [source: Role, destination: Role]>> = {
  following: ['primary', 'standby'],
  passive: ['primary', 'standby'],
  rehearsing: ['primary', 'standby'],
  promoted: ['old primary', 'primary'],
  changing: ['unknown', 'unknown'],
  superseded: ['unknown', 'unknown'],
  unconnected: ['unknown', 'unknown'],
};
const RETURNED_ROLES = ['primary', 'old primary'] as const;
const NOT_RESPONDING = 'not responding';
const NAMES_SHOWN = 3;
/** Without it, a standby in replica mode would seem to have no leader. */
export const VIRTUAL_LEADER: MemberOverview = { name: 'etcd-syncer', role: 'leader', state: 'up' };
const NO_LIST: MemberList = { endpoints: [], members: [] };

export function describeClusters(
  status: Status,
  situation: Situation,
): Readonly<Record<Side, ClusterOverview>> {
  const lists = status.member_lists;
  const isAhead = situation === 'changing' && isInNextDirection(status);
  const [ofSource, ofDestination] = isAhead
    ? [status.destination, status.source]
    : [status.source, status.destination];
  const source = listOf(lists?.source, ofSource.cluster_id);
  const destination = listOf(lists?.destination, ofDestination.cluster_id);
  const [sourceRole, destinationRole] = hasReturned(status) ? RETURNED_ROLES : ROLES[situation];
  const sourceMembers = isAhead ? membersIn(source) : membersOfSource(status, situation, source);
  const destinationMembers = isAhead
    ? membersIn(destination)
    : membersOfDestination(status, destination);
  const isZooKeeper = configurationIn(status) === 'zookeeper';
  const sourceAs = configuredName('source', status);
  const destinationAs = configuredName('destination', status);
  return {
    source: {
      role: sourceRole,
      configured_as: sourceAs,
      name: `${isZooKeeper ? 'ZooKeeper at ' : ''}${nameOf(source, destination, sourceMembers) ?? `the ${sourceAs}`}`,
      cluster_id: isZooKeeper ? undefined : source.cluster_id,
      note: noteOnSource(status, situation),
      members: sourceMembers,
    },
    destination: {
      role: destinationRole,
      configured_as: destinationAs,
      name: nameOf(destination, source, destinationMembers) ?? `the ${destinationAs}`,
      cluster_id: destination.cluster_id,
      note: noteOnDestination(status, situation),
      members: destinationMembers,
    },
  };
}

/**
 * A resumed switchover runs only the session of the next direction, while the member lists keep the
 * former direction until it is complete.
 */
function isInNextDirection({ member_lists: lists, source }: Status): boolean {
  return (
    lists?.destination.cluster_id === source.cluster_id &&
    lists.source.cluster_id !== source.cluster_id
  );
}

function membersIn({ members, leader }: MemberList): MemberOverview[] {
  return sorted(members.map(member => describeMember(member, leader)));
}

/** Drops the members if the endpoints have come to lead to another cluster than replication uses. */
function listOf(list: MemberList | undefined, clusterId: string | undefined): MemberList {
  const { endpoints, cluster_id = clusterId } = list ?? NO_LIST;
  if (clusterId === undefined || clusterId === '0') return list ?? NO_LIST;
  return {
    ...(list && cluster_id === clusterId ? list : { endpoints, members: [] }),
    cluster_id: clusterId,
  };
}

function nameOf(
  list: MemberList,
  other: MemberList,
  members: readonly MemberOverview[],
): string | undefined {
  const names = list.members.map(({ name }) => name).sort();
  const isAmbiguous = names.some(
    name => name === '' || other.members.some(each => each.name === name),
  );
  if (names.length === 0 || isAmbiguous)
    return (list.endpoints[0] ?? members[0]?.url)?.replace(/^\w+:\/\//, '');
  return `${names.slice(0, NAMES_SHOWN).join(', ')}${names.length > NAMES_SHOWN ? ', …' : ''}`;
}

function membersOfSource(status: Status, situation: Situation, list: MemberList): MemberOverview[] {
  const { peers, leader, connected } = status.source;
  const isOpen = situation !== 'promoted' && situation !== 'superseded' && peers.length > 0;
  if (!isOpen || !hasLearner(status)) {
    const [server] = isOpen && connected && !hasLostSource(status) ? peers : [];
    const members = withClientPorts(status, list);
    return members.length > 0
      ? sorted(members.map(member => describeMember(member, list.leader)))
      : list.endpoints.map(url => ({ url, state: url === server?.url ? 'up' : 'unknown' }));
  }
  const current = hasLostSource(status) ? undefined : leader;
  const described = peers.map(({ id, url, msgappStream, messageStream }) => {
    const listed = list.members.find(member => member.id === id) ?? { id, name: '', url };
    const responds = msgappStream || messageStream || servesClients(status, listed, list);
    return describeMember({ ...listed, responds }, current);
  });
  return sorted(described);
}

/** The list may have been polled at the peer ports, but the rows show client URLs. */
function withClientPorts(status: Status, list: MemberList): readonly ListedMember[] {
  const { members } = list;
  if (status.source_serving)
    return members.map(member => ({ ...member, responds: servesClients(status, member, list) }));
  const isServing =
    status.old_source?.state === 'writable' || status.old_source?.state === 'fenced';
  if (!isServing || members.some(({ responds }) => responds)) return members;
  // The old primary's state does not tell which of its members have responded.
  return members.map(member => ({ ...member, responds: undefined }));
}

/** Returns undefined for a member of a serving source that is not among the endpoints that are asked. */
function servesClients(
  { source_serving }: Status,
  { id, url = '' }: ListedMember,
  { endpoints }: MemberList,
): boolean | undefined {
  if (source_serving === undefined) return false;
  if (source_serving.members.includes(id)) return true;
  return endpoints.includes(url) ? false : undefined;
}

/** True while the standby's members have etcd-syncer as their leader. */
export function leadsStandby({ replica, destination }: Status): boolean {
  return replica?.leading === true && !replica.withholds_heartbeats && !destination.blocked;
}

function membersOfDestination(status: Status, list: MemberList): MemberOverview[] {
  const { replica, destination } = status;
  if (replica !== undefined && replica.members.length > 0) {
    const isLed = leadsStandby(status);
    const described = replica.members.map(({ id, state, url, non_voting }): MemberOverview => {
      const listed = list.members.find(member => member.id === id);
      const isBehind = replica.leading && state !== 'following';
      return {
        name: listed?.name || id,
        role: non_voting ? 'learner' : isLed && state !== 'away' ? 'follower' : 'voter',
        state: state === 'away' ? 'down' : isBehind ? 'catching up' : 'up',
        url: listed?.url ?? url,
      };
    });
    return [...sorted(described), ...(isLed ? [VIRTUAL_LEADER] : [])];
  }
  if (list.members.length > 0) return membersIn(list);
  const endpoints = list.endpoints.length > 0 ? list.endpoints : [destination.endpoint];
  return endpoints.filter(Boolean).map(url => ({ url, state: 'unknown' }));
}

function describeMember(
  { id, name, url, is_learner, responds }: ListedMember,
  leader: string | undefined,
): MemberOverview {
  const isKnown = leader !== undefined && leader !== '0' && responds !== false;
  return {
    name: name || id,
    role: is_learner ? 'learner' : !isKnown ? 'voter' : id === leader ? 'leader' : 'follower',
    state: responds === undefined ? 'unknown' : responds ? 'up' : 'down',
    url,
  };
}

function sorted(members: readonly MemberOverview[]): MemberOverview[] {
  return members.toSorted(({ name: a = '' }, { name: b = '' }) => (a < b ? -1 : Number(a > b)));
}

function noteOnSource(status: Status, situation: Situation): string | undefined {
  const { old_source } = status;
  if (old_source?.state === 'unreachable') return NOT_RESPONDING;
  if (old_source !== undefined) return OLD_SOURCE_STATES[old_source.state];
  if (status.source_serving) return 'responds only at its client ports';
  const isFollowed =
    situation === 'following' || (situation === 'rehearsing' && status.phase !== 'passive');
  return isFollowed && hasLostSource(status) ? NOT_RESPONDING : undefined;
}

function noteOnDestination(status: Status, situation: Situation): string | undefined {
  if (situation === 'rehearsing') return 'writable for a rehearsal';
  if (situation !== 'following') return undefined;
  if (status.destination.blocked)
    return status.replica ? 'without a leader' : 'not accepting writes';
  if (status.replica?.withholds_heartbeats) return 'without a leader, as expected';
  return status.replica?.forwards_writes ? 'forwards writes to the primary' : undefined;
}
