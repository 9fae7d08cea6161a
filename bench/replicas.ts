import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import { type EtcdCluster, EtcdMember } from '../test/kit/cluster.ts';
import { watchOver } from '../test/kit/fallen.ts';
import type { FaultLink } from '../test/kit/fault-link.ts';
import { freePort } from '../test/kit/ports.ts';
import { ReplicaPair } from '../test/kit/replica-pair.ts';
import { Syncer, type SyncerOptions } from '../test/kit/syncer.ts';
import type { Ensemble } from '../test/sources/zookeeper/kit/ensemble.ts';
import { ROOMY } from './clusters.ts';
import type { Build } from './types.ts';

const SEAT_TRIES = 60;
/** What is kept of what a program said, for errors. */
const SAID = 2_000;

/** Somebody who copies a source, as a process of its own. */
export interface Replica extends AsyncDisposable {
  readonly pid: number;
  /** Client URL where what was copied can be read: the destination's, or the learner's own. */
  readonly readAt: string;
  /** True for a learner of etcd, which serves no watches. */
  readonly isLearner?: true;
}

interface OurReplica extends Replica {
  readonly syncer: Syncer;
}

/** How etcd-syncer is reached and reaches others, where that is not directly. */
export interface Detours {
  /** In front of the destination. */
  readonly destination?: FaultLink;
  /** In front of etcd-syncer's own peer port. */
  readonly peer?: FaultLink;
}

/** etcd-syncer between the two, with a seat of its own that is given up at the end. */
export async function startSyncer(
  source: EtcdCluster,
  destination: EtcdCluster,
  profileDir?: string,
  { destination: destinationProxy, peer }: Detours = {},
  build?: Build,
): Promise<OurReplica> {
  const args = [
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destinationProxy?.url ?? destination.endpoints.join(',')}`,
    ...(peer === undefined ? [] : [`--initial-advertise-peer-urls=${peer.url}`]),
  ];
  const syncer = await Syncer.create(args, { ...profiling(profileDir), ...build });
  if (peer !== undefined) peer.target = syncer.peerUrl;
  const id = await addSeat(source, peer?.url ?? syncer.peerUrl);
  const mayEnd = startWatched(syncer);
  return {
    syncer,
    get pid() {
      return syncer.pid;
    },
    readAt: destination.endpoints[0] ?? '',
    async [Symbol.asyncDispose]() {
      mayEnd();
      // A profile is written by a process that ends by itself.
      if (syncer.isRunning) await syncer.kill('SIGTERM');
      await syncer[Symbol.asyncDispose]();
      await source.etcdctl(['member', 'remove', id]);
    },
  };
}

/** etcd-syncer that watches the source, without a seat there. */
export function startWatcher(source: EtcdCluster, destination: EtcdCluster): Promise<OurReplica> {
  const from = ['--source=watch', `--source-endpoints=${source.endpoints.join(',')}`];
  return startSeatless(from, destination);
}

/** etcd-syncer as an observer of a ZooKeeper ensemble. */
export function startObserver(ensemble: Ensemble, destination: EtcdCluster): Promise<OurReplica> {
  return startSeatless([...ensemble.flags(), '--prefix=/dubbo'], destination);
}

async function startSeatless(args: readonly string[], to: EtcdCluster): Promise<OurReplica> {
  const syncer = await Syncer.create([...args, `--dest-endpoints=${to.endpoints.join(',')}`]);
  const mayEnd = startWatched(syncer);
  return {
    syncer,
    get pid() {
      return syncer.pid;
    },
    readAt: to.endpoints[0] ?? '',
    async [Symbol.asyncDispose]() {
      mayEnd();
      await syncer[Symbol.asyncDispose]();
    },
  };
}

/** Starts etcd-syncer. Its end fails the bench, until the returned function is called. */
function startWatched(syncer: Syncer): () => void {
  syncer.start();
  return watchOver(() =>
    syncer.isRunning ? undefined : `etcd-syncer has ended:\n${syncer.output.slice(-SAID)}`,
  );
}

/** Options by which etcd-syncer writes a CPU profile into a folder, if there is one. */
function profiling(dir: string | undefined): SyncerOptions {
  const command = `exec "$0" --cpu-prof --cpu-prof-dir='${dir}' "$@"`;
  return dir === undefined ? {} : { launcher: ['/bin/sh', '-c', command] };
}

/** etcd-syncer with --mode=replica, and a standby of its own with as many members as the source. */
export async function startReplicaMode(
  source: EtcdCluster,
  programs: EtcdBinaries,
  profileDir?: string,
): Promise<Replica> {
  const size = source.members.length;
  const options = { standbyFlags: [ROOMY], syncerOptions: profiling(profileDir) };
  const pair = await ReplicaPair.start({ programs, source, size, ...options });
  const { syncer } = pair;
  const mayEnd = startWatched(syncer);
  return {
    get pid() {
      return syncer.pid;
    },
    readAt: pair.members[0]?.clientUrl ?? '',
    async [Symbol.asyncDispose]() {
      mayEnd();
      const { source: seat } = await syncer.status();
      await syncer.kill('SIGTERM');
      await pair[Symbol.asyncDispose]();
      if (seat.member_id !== undefined) await source.etcdctl(['member', 'remove', seat.member_id]);
    },
  };
}

/** `etcdctl make-mirror` of the source's release. */
export function startMirror(
  source: EtcdCluster,
  destination: EtcdCluster,
  proxy?: FaultLink,
): Promise<Replica> {
  const target = (proxy?.url ?? destination.endpoints[0] ?? '').replace('http://', '');
  const args = [`--endpoints=${source.endpoints.join(',')}`, 'make-mirror', target];
  return startRival('make-mirror', source.programs.etcdctl, args, destination);
}

/** zk2etcd 1.3.0 for /dubbo, by itself: without Kubernetes, Redis and a later full comparison. */
export function startZk2etcd(
  program: string,
  ensemble: Ensemble,
  destination: EtcdCluster,
): Promise<Replica> {
  const args = [
    'sync',
    '--leader-elect=false',
    '--log-level=error',
    '--fullsync-interval=0s',
    `--zookeeper-servers=${ensemble.clients}`,
    `--etcd-servers=${destination.endpoints.join(',')}`,
  ];
  return startRival('zk2etcd', program, args, destination);
}

async function startRival(
  name: string,
  program: string,
  args: readonly string[],
  destination: EtcdCluster,
): Promise<Replica> {
  const env = { PATH: process.env.PATH, ETCDCTL_API: '3' };
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], env });
  let said = '';
  child.stderr.on('data', (chunk: Buffer) => {
    said = (said + chunk.toString('utf8')).slice(-SAID);
  });
  await once(child, 'spawn');
  const mayEnd = watchOver(() =>
    child.exitCode === null && child.signalCode === null
      ? undefined
      : `${name} has ended:\n${said}`,
  );
  return {
    get pid() {
      return child.pid ?? 0;
    },
    readAt: destination.endpoints[0] ?? '',
    async [Symbol.asyncDispose]() {
      mayEnd();
      await ended(child);
    },
  };
}

/** A member of etcd itself, as a learner of the source. */
export async function startLearner(
  source: EtcdCluster,
  flags: readonly string[],
  proxy?: FaultLink,
): Promise<Replica> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-learner-'));
  const [client, peer] = [await freePort(), await freePort()];
  const peerUrl = `http://127.0.0.1:${peer}`;
  const advertised = proxy?.url ?? peerUrl;
  if (proxy !== undefined) proxy.target = peerUrl;
  const id = await addSeat(source, advertised);
  const members = source.members.map(({ name, advertisedPeerUrl: url }) => `${name}=${url}`);
  const member = new EtcdMember('learner', source.programs.etcd, dir, client, peer, [
    `--initial-cluster=${[...members, `learner=${advertised}`].join(',')}`,
    `--initial-advertise-peer-urls=${advertised}`,
    '--initial-cluster-state=existing',
    ...flags,
  ]);
  member.start();
  return {
    get pid() {
      return member.pid;
    },
    readAt: member.clientUrl,
    isLearner: true,
    async [Symbol.asyncDispose]() {
      await source.etcdctl(['member', 'remove', id]);
      await member.stop('SIGKILL');
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

/** A young cluster refuses members for its first seconds ("unhealthy cluster"). Returns the ID in hex. */
async function addSeat(source: EtcdCluster, peerUrl: string): Promise<string> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return (await source.addLearner(peerUrl)).toString(16);
    } catch (error) {
      if (attempt === SEAT_TRIES || !String(error).includes('unhealthy cluster')) throw error;
      await sleep(500);
    }
  }
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = once(child, 'exit');
  child.kill('SIGKILL');
  await gone;
}
