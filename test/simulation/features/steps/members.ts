import type { Member } from '../../../../src/base/model/changes.ts';
import { required } from '../../../../src/base/util/required.ts';
import { EMPTY_STATE } from '../../etcd/applied-state.ts';
import { peerUrlOf } from '../../etcd/member.ts';
import { MemberStorage } from '../../etcd/member-storage.ts';
import type { Action } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import { type ClusterName, clusterOf, memberOf, stateAt } from './clusters.ts';
import { keeping, until } from './flow.ts';
import { send } from './keys.ts';

/* The clusters' member lists. */

export const learnersAt = (stage: Stage, cluster: ClusterName): readonly bigint[] =>
  stateAt(stage, cluster).membership.learners;

/** Includes learners and virtual members. */
export const membersAt = (stage: Stage, cluster: ClusterName): Member[] => [
  ...stateAt(stage, cluster).membership.members.values(),
];

export const keepingLearner = (...actions: Action[]): Action =>
  keeping(stage => learnersAt(stage, 'primary'), ...actions);

export const countVirtualMembers = (stage: Stage, cluster: ClusterName): number =>
  stateAt(stage, cluster).membership.voters.length - clusterOf(stage, cluster).members.length;

/** Waits until the primary has neither a virtual member nor a learner. */
export const untilOnlyRealMembers = until(
  stage => membersAt(stage, 'primary').length === stage.world.primary.members.length,
);

/** Like `etcdctl member add --learner`. */
export const addLearner = (url = 'http://s0:2390'): Action =>
  send('primary', client => client.addMember(url, true));

export const removeLearner: Action = async stage => {
  const id = required(learnersAt(stage, 'primary')[0], 'a learner');
  await send('primary', client => client.removeMember(id))(stage);
};

/** Adds a voter, and starts it at the host `name`. */
export const addMember =
  (cluster: ClusterName, name: string): Action =>
  async stage => {
    const { member } = await send(cluster, client => client.addMember(peerUrlOf(name)))(stage);
    clusterOf(stage, cluster).join(required(member, 'the new member').id, name);
  };

/** The first member of the standby, which must be down, gets an empty data directory. */
export const loseMemberDisk: Action = async stage => {
  const { world, judge } = stage;
  const member = memberOf(stage, 'standby');
  const { membership } = member;
  const empty = new MemberStorage(member.id, { index: 0, term: 0 }, { ...EMPTY_STATE, membership });
  judge.destroy(world.standby, () => member.replaceStorage(empty));
};
