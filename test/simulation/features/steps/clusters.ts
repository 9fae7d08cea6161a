import { required } from '../../../../src/base/util/required.ts';
import type { AppliedState } from '../../etcd/applied-state.ts';
import { ModelCluster } from '../../etcd/cluster.ts';
import { ModelMember } from '../../etcd/member.ts';
import type { Store } from '../../etcd/store/store.ts';
import { AlarmAction, AlarmType } from '../../etcd/wire/admin.ts';
import type { Network } from '../../machine/network.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import { keeping, until } from './flow.ts';

/* Naming a cluster, reading its state, and what an operator does to it with etcd's own tools. */

/** The cluster that the clients use at that moment, or the other one. */
export type Role = 'primary' | 'standby';
/** The first primary, or the first standby. */
export type Side = 'a' | 'b';
/** The clusters c and d exist once `found` has started them. */
export type ClusterName = Role | Side | 'c' | 'd';

export const otherThan = (side: Side): Side => (side === 'a' ? 'b' : 'a');

export function findCluster({ hosts }: Network, name: string): ModelCluster | undefined {
  const members = hosts.filter(host => host instanceof ModelMember);
  return members.find(({ cluster }) => cluster.name === name)?.cluster;
}

export function clusterOf({ world }: Stage, name: ClusterName): ModelCluster {
  if (name === 'primary' || name === 'standby') return world[name];
  return required(findCluster(world.network, name), `cluster ${name}`);
}

export const idOf = (stage: Stage, name: ClusterName): string =>
  clusterOf(stage, name).id.toString(16);
export const memberOf = (stage: Stage, name: ClusterName, index = 0): ModelMember =>
  required(clusterOf(stage, name).members.at(index), `member ${index} of ${name}`);
export const leaderOf = (stage: Stage, name: ClusterName): ModelMember =>
  required(clusterOf(stage, name).leader, `a leader of ${name}`);

export const stateAt = (stage: Stage, name: ClusterName): AppliedState =>
  stage.world.stateOf(clusterOf(stage, name));
export const storeAt = (stage: Stage, name: ClusterName): Store => stateAt(stage, name).store;
export const revisionAt = (stage: Stage, name: ClusterName): number =>
  storeAt(stage, name).revision;

/** Waits until a cluster that has just started accepts requests. */
export const untilServing = (name: ClusterName): Action =>
  until(stage => clusterOf(stage, name).leader?.requests.hasPublished === true);

/** Starts a cluster of one member that has nothing to do with the pair. */
export const found = (name: 'c' | 'd'): Action =>
  inTurn(
    async ({ world }) => new ModelCluster(world, { name, id: world.newClusterId() }).found(1),
    untilServing(name),
  );

/** Expects that the actions change neither the cluster's keys nor its members. */
export const leavesUnchanged = (name: ClusterName, ...actions: Action[]): Action =>
  keeping(stage => [revisionAt(stage, name), stateAt(stage, name).membership], ...actions);

/** The members report this release of etcd during the actions. Their behavior does not change. */
export const withRelease =
  (name: ClusterName, release: string, ...actions: Action[]): Action =>
  async stage => {
    const cluster = clusterOf(stage, name);
    const former = cluster.release;
    cluster.release = release;
    await inTurn(...actions)(stage);
    cluster.release = former;
  };

export const backUpPrimary = (stage: Stage): AppliedState => stateAt(stage, 'primary');

/** Like `etcdutl snapshot restore` at the primary. */
export const restore =
  (backup: AppliedState, bumpRevision?: number): Action =>
  async ({ world, judge }) => {
    judge.destroy(world.primary, () => world.primary.restore(backup, { bumpRevision }));
    await world.sleep(3_000);
  };

/** Restarts the first member with --force-new-cluster, and retires the others. */
export const forceNewCluster =
  (name: ClusterName): Action =>
  async stage => {
    const cluster = clusterOf(stage, name);
    stage.judge.destroy(cluster, () => cluster.forceNewCluster(memberOf(stage, name)));
    stage.world.forgetRetiredMembers();
  };

export const spaceAlarm =
  (name: ClusterName, action: keyof typeof AlarmAction): Action =>
  async stage => {
    const member = memberOf(stage, name);
    const alarm = { action: AlarmAction[action], memberId: member.id, type: AlarmType.NoSpace };
    member.after(0, () => void member.requests.submitRequest({ alarm }));
    await stage.world.sleep(1_000);
  };
