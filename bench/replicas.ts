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
/** How many characters of a process's output are quoted in errors. */
const SAID = 2_000;

/**
 * A process under test that replicates a source: etcd-syncer in either mode, an etcd learner or
 * another tool. Its figures are named `replica_*`.
 */
export interface Replica extends AsyncDisposable {
  readonly pid: number;
  /** The client URL that serves the replicated data: the destination's, or the learner's own. */
  readonly readAt: string;
  /** True for a native etcd learner, which does not serve watches. */
  readonly isLearner?: true;
}

interface OurReplica extends Replica {
  readonly syncer: Syncer;
}

/** Optional proxies on etcd-syncer's connections. */
export interface Detours {
  /** In front of the destination. */
  readonly destination?: FaultLink;
  /** In front of etcd-syncer's own peer port. */
  readonly peer?: FaultLink;
}

/**
 * Starts etcd-syncer in mirror mode as a learner of the source. The learner is removed on disposal.
 */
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
      // The CPU profile is only written on a graceful exit.
      if (syncer.isRunning) await syncer.kill('SIGTERM');
      await syncer[Symbol.asyncDispose]();
      await source.etcdctl(['member', 'remove', id]);
    },
  };
}

/** Starts etcd-syncer with --source=watch, which needs no learner. */
export function startWatcher(source: EtcdCluster, destination: EtcdCluster): Promise<OurReplica> {
  const from = ['--source=watch', `--source-endpoints=${source.endpoints.join(',')}`];
  return startSeatless(from, destination);
}

/** Starts etcd-syncer as an observer of a ZooKeeper ensemble. */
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

/** Starts etcd-syncer. If it exits before the returned function is called, the benchmark fails. */
function startWatched(syncer: Syncer): () => void {
  syncer.start();
  return watchOver(() =>
    syncer.isRunning ? undefined : `etcd-syncer has exited:\n${syncer.output.slice(-SAID)}`,
  );
}

/** Options that make etcd-syncer write a CPU profile to `dir`, if given. */
function profiling(dir: string | undefined): SyncerOptions {
  const command = `exec "$0" --cpu-prof --cpu-prof-dir='${dir}' "$@"`;
  return dir === undefined ? {} : { launcher: ['/bin/sh', '-c', command] };
}

/**
 * Starts etcd-syncer with --mode=replica, and a dedicated standby with as many members as the
 * source.
 */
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

/** Starts `etcdctl make-mirror` from the source's etcd release. */
export function startMirror(
  source: EtcdCluster,
  destination: EtcdCluster,
  proxy?: FaultLink,
): Promise<Replica> {
  const target = (proxy?.url ?? destination.endpoints[0] ?? '').replace('http://', '');
  const args = [`--endpoints=${source.endpoints.join(',')}`, 'make-mirror', target];
  return startRival('make-mirror', source.programs.etcdctl, args, destination);
}

/**
 * Starts zk2etcd 1.3.0 for /dubbo, standalone: without Kubernetes, Redis or periodic full syncs.
 */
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
      : `${name} has exited:\n${said}`,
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

/** Starts a native etcd member as a learner of the source. */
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

/**
 * Returns the member ID in hex. Retries, because a new cluster rejects members for its first few
 * seconds ("unhealthy cluster").
 */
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
