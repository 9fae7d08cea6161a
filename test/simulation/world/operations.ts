import { EventEmitter, once } from 'node:events';
import type { ModelCluster } from '../etcd/cluster.ts';
import { duration } from './accidents.ts';
import { FAILOVER } from './advice.ts';
import type { Service } from './service.ts';
import { DATA_DIR } from './setup.ts';
import type { Stage } from './stage.ts';

/* What the operator sets out to do. The program may refuse, and `Operator.recover` finishes the rest. */

type Operation = (stage: Stage) => Promise<unknown>;

const PARTITION_MS = 15_000;

async function switchover({ world, operator, clients }: Stage): Promise<void> {
  await clients.drain();
  const command = world.setup.mode === 'replica' ? 'switchover' : 'promote';
  await operator.take(operator.service, { args: [command] }, 0);
}

/** The service's hosts fail after one of the steps. If neither cluster has a leader then, the operator forces the primary. */
export async function abandonSwitchover(stage: Stage, lastStep: string): Promise<void> {
  const { world, judge } = stage;
  const { primary, standby, services } = world;
  const step = `"step": "${lastStep}"`;
  const repaired = new EventEmitter();
  const hasReached = ({ disk }: Service): boolean => {
    const file = disk.entries.get(`${DATA_DIR}/switchover.json`);
    return typeof file === 'object' && file.contents.includes(step);
  };
  const failAtStep = (): void => {
    if (!services.some(hasReached)) return;
    world.listeners.delete(failAtStep);
    for (const service of services) void service.outage(once(repaired, 'done'));
  };
  world.listeners.add(failAtStep);
  await switchover(stage);
  world.listeners.delete(failAtStep);
  await world.sleep(5_000);
  if (repaired.listenerCount('done') > 0 && !(primary.leader ?? standby.leader)) {
    world.note('fenced primary forced');
    const newest = primary.members.reduce((a, b) => (b.applied > a.applied ? b : a));
    judge.destroy(primary, () => primary.forceNewCluster(newest));
    world.forgetRetiredMembers();
    await world.sleep(5_000);
    judge.rolesAreSettled();
  }
  repaired.emit('done');
}

/** The old primary returns while clients use the new one, so the service stops its writes. */
async function failOverInPowerFailure({ world, operator }: Stage): Promise<void> {
  const { members } = world.primary;
  for (const member of members) member.crash();
  await world.sleep(world.dice.roll(5_000));
  await operator.take(operator.service, FAILOVER);
  for (const member of members) if (!member.isUp) member.start();
  await world.sleep(duration(world));
}

export const OPERATIONS = {
  failover: stage => {
    const { world, operator } = stage;
    return world.dice.chance(0.5)
      ? operator.take(operator.service, FAILOVER)
      : failOverInPowerFailure(stage);
  },
  'failover in a partition': async ({ world, operator }) => {
    const site = world.siteOf(world.standby);
    world.network.partition(world.siteOf(world.primary), site, PARTITION_MS);
    const healed = world.sleep(PARTITION_MS);
    await world.sleep(world.dice.roll(5_000));
    await operator.take(
      world.services.find(each => site.includes(each)) ?? operator.service,
      FAILOVER,
    );
    await healed;
  },
  switchover,
  'abandoned switchover': stage =>
    abandonSwitchover(stage, stage.world.dice.pick(['fencing', 'claiming', 'promoting'])),
  rehearsal: async ({ world, operator, clients }) => {
    if (!(await operator.take(operator.service, { args: ['rehearse'] }, 0))) return;
    for (let left = world.dice.roll(4); left > 0; left -= 1) await clients.testWrite(world.standby);
    await world.sleep(duration(world));
    if (world.dice.chance(0.3)) await operator.take(operator.service, FAILOVER);
  },
  'loss of a site': stage => {
    const { dice, primary, standby } = stage.world;
    // With both sites empty, nothing would show which one the applications use.
    const hasCopy = stage.world.dataOf(stage.world.stateOf(standby)).size > 0;
    return loseSite(stage, dice.chance(0.7) && hasCopy ? primary : standby);
  },
  'promotion of the copier': ({ copier }) => copier?.promote() ?? Promise.resolve(),
} satisfies Record<string, Operation>;

export type OperationName = keyof typeof OPERATIONS;

/**
 * The site burns down, and is rebuilt empty once the other one has the primary.
 *
 * @param operation what the operator is busy with, and sees to its end first
 */
export async function loseSite(
  { world, judge, operator }: Stage,
  cluster: ModelCluster,
  operation?: Promise<unknown>,
): Promise<void> {
  const machines = world.machines.filter(({ site }) => site === cluster);
  const { id } = cluster;
  world.lostSite = cluster;
  const rebuilt = new EventEmitter();
  world.log(world.console, `the site of ${cluster.name} is lost`);
  judge.destroy(cluster, () => {
    for (const machine of machines) {
      void machine.outage(once(rebuilt, 'done'));
      machine.replaceDisk();
    }
    cluster.wipe({ newClusterId: world.dice.chance(0.5) ? world.newClusterId() : undefined });
    for (const member of cluster.members) member.crash();
  });
  await Promise.all([world.sleep(duration(world)), operation]);
  if (cluster === world.primary) await operator.failOverAtStandby(id);
  for (const member of cluster.members) if (!member.isUp) member.start();
  world.lostSite = undefined;
  rebuilt.emit('done');
}
