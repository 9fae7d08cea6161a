import type { Member } from '../../base/model/changes.ts';
import type { RunContext } from '../../config/context.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import {
  membersOf,
  type StandbyCluster,
  serversOf,
  unstartedIn,
} from '../member-lists/standby-cluster.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import { StandbyMembers, type StandbyMembersOptions } from '../observe/standby-members.ts';
import type { StandbyLink } from '../peer/standby-link.ts';
import type { Readiness } from '../readiness/readiness.ts';
import type { StandbyNode, StandbyNodeOptions } from './standby-node.ts';

/* Connects the parts of a session to the standby's membership, which changes while they run. */

/** They are read only once the session runs. */
interface SessionParts {
  readonly cluster: StandbyCluster;
  readonly node: StandbyNode;
  readonly standby: StandbyLink;
  readonly readiness: Readiness;
}

interface TrackingOptions
  extends Pick<
    StandbyMembersOptions,
    'http' | 'cluster' | 'source' | 'onReplaced' | 'onPromoting'
  > {
  readonly hasSource: () => boolean;
}

export function trackMembers(
  context: RunContext,
  session: SessionParts,
  { hasSource, ...options }: TrackingOptions,
): StandbyMembers {
  const { logger } = context;
  const hasEndedReplication = (): boolean => session.node.leader.hasEndedReplication;
  return new StandbyMembers(context, {
    ...options,
    isFollowing: member => session.node.leader.isFollowing(member),
    isConnected: member => session.standby.links.get(member)?.isConnected === true,
    probedCommit: member =>
      session.node.leader.members.find(({ id }) => id === member)?.committed ?? 0,
    lastChangeIndex: () => session.node.leader.lastChangeIndex,
    servesReads: () => hasSource() && session.node.servesReads,
    hasEndedReplication,
    inject: data => (hasEndedReplication() ? undefined : session.node.add(data)),
    // After the end of replication, a switchover adds its next learner.
    removeLearner: id => {
      if (hasEndedReplication() || session.node.isWithholdingHeartbeats) return;
      logger.info({ member_id: id.toString(16) }, 'removing the former learner from the standby');
      session.node.addChanges([encodeRemoval(id, requestId(session.cluster.virtual[0].id))]);
    },
    onChanged: () => {
      const { real, nonVoters = [], virtual } = session.cluster;
      const counts = { voters: real.length, non_voters: nonVoters.length, virtual: virtual.length };
      logger.info(counts, "the standby's membership has changed");
      session.node.setMembers(idsOf(real), idsOf(nonVoters));
      session.standby.setCluster(session.cluster);
      session.readiness.setMembers(real);
    },
  });
}

/** Returns what a `StandbyNode` needs to know about the members. */
export function nodeMembers(
  cluster: () => StandbyCluster,
): Pick<StandbyNodeOptions, 'voters' | 'nonVoters' | 'members' | 'isMember' | 'departing'> {
  const { real, nonVoters = [] } = cluster();
  return {
    voters: idsOf(real),
    nonVoters: idsOf(nonVoters),
    members: () => serversOf(cluster()),
    isMember: id => idsOf(membersOf(cluster())).includes(id),
    departing: () => {
      const [, ...others] = cluster().virtual;
      const unstarted = unstartedIn(cluster());
      return idsOf(unstarted ? [unstarted, ...others] : others);
    },
  };
}

function idsOf(members: readonly Member[]): bigint[] {
  return members.map(({ id }) => id);
}
