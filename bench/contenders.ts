import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type EtcdCluster, EtcdMember, placeMember } from '../test/kit/cluster.ts';
import type { FaultLink } from '../test/kit/fault-link.ts';
import { advertisedUrls, LOOPBACK, type Machine } from '../test/kit/machine.ts';
import { ReplicaPair } from '../test/kit/replica-pair.ts';
import { Syncer } from '../test/kit/syncer.ts';
import { LARGE_QUOTA, startDestination, through } from './clusters.ts';
import { expectSameKeys } from './compare.ts';
import { nowMs } from './measure.ts';
import { type Running, runSyncer, runTool } from './processes.ts';
import { type Replica, type SyncerReplica, untilReplicated } from './replica.ts';
import type { Variant } from './rounds.ts';
import type { Figures, ScenarioOptions } from './types.ts';

const MEMBERSHIP_RETRIES = 120;
const MEMBERSHIP_RETRY_MS = 250;

/** Optional proxies between the source, the contender and the destination. */
export interface Proxies {
  /** In front of the source's peer ports, one for each member. */
  readonly sourcePeers?: readonly FaultLink[];
  /** In front of the client port of the source's first member. */
  readonly sourceClient?: FaultLink;
  /** In front of the contender's own peer port. */
  readonly peer?: FaultLink;
  /** In front of the client port of the destination's first member. */
  readonly destination?: FaultLink;
}

/** One way to replicate a source. */
export interface Contender<R extends Replica = Replica> {
  readonly name: string;
  readonly isSyncer: boolean;
  readonly start: (options: ScenarioOptions, source: EtcdCluster, proxies?: Proxies) => Promise<R>;
}

export const MIRROR_MODE = { name: 'mirror mode', isSyncer: true, start: startMirrorMode };
/** Mirror mode's name in the scenarios that have no other mode. */
export const SYNCER = { ...MIRROR_MODE, name: 'etcd-syncer' };
export const WATCH_SOURCE = { ...SYNCER, start: startWatchSource };
export const REPLICA_MODE = { name: 'replica mode', isSyncer: true, start: startReplicaMode };
export const LEARNER: Contender = {
  name: 'native learner',
  isSyncer: false,
  start: (_, source, proxies) => startLearners(source, [LOOPBACK], proxies),
};
/** As many learners as a standby has members. The source needs `learnerFlags`. */
export const LEARNERS: Contender = {
  ...LEARNER,
  start: ({ members }, source, proxies) =>
    startLearners(source, Array(members).fill(LOOPBACK), proxies),
};
export const FOLLOWER = { name: 'native follower', isSyncer: false, start: startFollower };
export const MAKE_MIRROR = { name: 'make-mirror', isSyncer: false, start: startMakeMirror };

/** One variant for each contender, named `CONTENDER, GROUP`, and compared with the baseline's. */
export function variantsOf<C extends Pick<Contender, 'name' | 'isSyncer'> = Contender>(
  group: string,
  contenders: readonly C[],
  baseline: C,
  measure: (options: ScenarioOptions, contender: C) => Promise<Figures>,
): Variant[] {
  const nameOf = ({ name }: C): string => (group === '' ? name : `${name}, ${group}`);
  return contenders.map(contender => ({
    name: nameOf(contender),
    isSyncer: contender.isSyncer,
    baselines: contender === baseline ? [] : [nameOf(baseline)],
    measure: options => measure(options, contender),
  }));
}

/** @param args further flags for etcd-syncer */
function startMirrorMode(
  options: ScenarioOptions,
  source: EtcdCluster,
  proxies: Proxies = {},
  args: readonly string[] = [],
): Promise<SyncerReplica> {
  return withDestination(options, source, proxies, async urls => {
    const syncer = await Syncer.create([`--dest-endpoints=${urls.join()}`], options.build);
    await addLearner(source, through(proxies.peer, syncer.peerUrl));
    return runSyncer(syncer, [...sourceArgs(source, syncer, proxies), ...args]);
  });
}

function startWatchSource(options: ScenarioOptions, source: EtcdCluster): Promise<SyncerReplica> {
  return withDestination(options, source, {}, async urls => {
    const from = ['--source=watch', `--source-endpoints=${source.endpoints.join()}`];
    const to = `--dest-endpoints=${urls.join()}`;
    return runSyncer(await Syncer.create([...from, to], options.build));
  });
}

/** Starts `etcdctl make-mirror` from the source's etcd release. */
function startMakeMirror(
  options: ScenarioOptions,
  source: EtcdCluster,
  proxies: Proxies = {},
): Promise<Replica> {
  return withDestination(options, source, proxies, ([url = '']) => {
    const args = [`--endpoints=${source.endpoints.join()}`, 'make-mirror', new URL(url).host];
    return runTool(source.programs.etcdctl, args);
  });
}

/** Starts an empty destination, then a process that writes to it. */
async function withDestination<R extends Running>(
  options: ScenarioOptions,
  source: EtcdCluster,
  { destination: proxy }: Proxies,
  run: (destinationUrls: readonly string[]) => Promise<R>,
): Promise<R & Replica> {
  const destination = await startDestination(options);
  const [readUrl = ''] = destination.endpoints;
  try {
    const running = await run(proxy ? [through(proxy, readUrl)] : destination.endpoints);
    return {
      ...running,
      members: destination.members,
      readUrl,
      async expectEqual() {
        await running.syncer?.caughtUp();
        await expectSameKeys(source.endpoints[0] ?? '', readUrl);
      },
      async [Symbol.asyncDispose]() {
        await using _ = destination;
        await running[Symbol.asyncDispose]();
        await removeAddedMembers(source);
      },
    };
  } catch (error) {
    await destination[Symbol.asyncDispose]();
    throw error;
  }
}

/** @param args further flags for etcd-syncer */
async function startReplicaMode(
  { destination, members, build }: ScenarioOptions,
  source: EtcdCluster,
  proxies: Proxies = {},
  args: readonly string[] = [],
): Promise<SyncerReplica> {
  const pair = await ReplicaPair.start({
    programs: destination,
    source,
    size: members,
    standbyFlags: [LARGE_QUOTA],
    syncerOptions: build,
    hasSwitchoverPorts: false,
  });
  const running = runSyncer(pair.syncer, [...sourceArgs(source, pair.syncer, proxies), ...args]);
  return {
    ...running,
    members: pair.members,
    readUrl: pair.members[0]?.clientUrl ?? '',
    expectEqual: () => pair.untilEqual(),
    async [Symbol.asyncDispose]() {
      await using _ = pair;
      await running[Symbol.asyncDispose]();
      await removeAddedMembers(source);
    },
  };
}

function sourceArgs(source: EtcdCluster, { peerUrl }: Syncer, proxies: Proxies): string[] {
  const { sourceClient, peer } = proxies;
  const urls = sourceClient ? [through(sourceClient, source.endpoints[0] ?? '')] : source.endpoints;
  return [
    `--source-endpoints=${urls.join()}`,
    `--initial-advertise-peer-urls=${through(peer, peerUrl)}`,
  ];
}

/** The flags that let a cluster have this many learners. More than one needs etcd 3.6. */
export function learnerFlags(count: number): string[] {
  return count > 1 ? [`--max-learners=${count}`] : [];
}

/** Starts a learner of the source on each machine, all at once. A peer proxy serves only one. */
export async function startLearners(
  source: EtcdCluster,
  machines: readonly Machine[],
  proxies: Proxies = {},
): Promise<Replica> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-learner-'));
  const cluster = source.members.map(({ name, advertisedPeerUrl: url }) => `${name}=${url}`);
  const learners: EtcdMember[] = [];
  for (const [i, machine] of machines.entries()) {
    const [name, placement] = [`learner${i}`, await placeMember(machine)];
    const peerUrl = advertisedUrls(machine, 'http', placement.peer.own).join();
    const advertised = through(proxies.peer, peerUrl);
    await addLearner(source, advertised);
    cluster.push(`${name}=${advertised}`);
    learners.push(
      new EtcdMember(name, source.programs.etcd, dir, placement, [
        `--initial-advertise-peer-urls=${advertised}`,
        '--initial-cluster-state=existing',
        LARGE_QUOTA,
        ...learnerFlags(machines.length),
      ]),
    );
  }
  const startedMs = nowMs();
  for (const learner of learners) learner.start([`--initial-cluster=${cluster.join()}`]);
  const { pid, clientUrl } = learners[0] as EtcdMember;
  return {
    pid,
    startedMs,
    members: [],
    learners,
    readUrl: clientUrl,
    expectEqual: () => expectSameKeys(source.endpoints[0] ?? '', clientUrl),
    async [Symbol.asyncDispose]() {
      await Promise.all(learners.map(learner => learner.stop('SIGKILL')));
      rmSync(dir, { recursive: true, force: true });
      await removeAddedMembers(source);
    },
  };
}

/** Starts a voting member. The source's own members must form a quorum without it. */
async function startFollower(
  options: ScenarioOptions,
  source: EtcdCluster,
  proxies?: Proxies,
): Promise<Replica> {
  const learner = await LEARNER.start(options, source, proxies);
  try {
    await untilReplicated(source, learner);
    const [id = ''] = await addedMemberIds(source);
    await changeMembership(() => source.etcdctl(['member', 'promote', id]));
    return learner;
  } catch (error) {
    await learner[Symbol.asyncDispose]();
    throw error;
  }
}

/** The IDs, in hex, of the members that have joined the source since it started. */
export async function addedMemberIds(source: EtcdCluster): Promise<string[]> {
  const lines = (await source.etcdctl(['member', 'list'])).trim().split('\n');
  return lines
    .map(line => line.split(', '))
    .filter(([, , name]) => source.members.every(member => member.name !== name))
    .map(([id = '']) => id);
}

async function removeAddedMembers(source: EtcdCluster): Promise<void> {
  if (!source.members.some(member => member.isRunning)) return;
  for (const id of await addedMemberIds(source))
    await changeMembership(() => source.etcdctl(['member', 'remove', id]));
}

function addLearner(source: EtcdCluster, peerUrl: string): Promise<void> {
  return changeMembership(() => source.addLearner(peerUrl));
}

/** etcd refuses a change for a few seconds after members have connected, or while a learner lags. */
async function changeMembership(change: () => Promise<unknown>): Promise<void> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      await change();
      return;
    } catch (error) {
      const isTemporary = /unhealthy cluster|in sync with leader/.test(String(error));
      if (attempt === MEMBERSHIP_RETRIES || !isTemporary) throw error;
      await sleep(MEMBERSHIP_RETRY_MS);
    }
  }
}
