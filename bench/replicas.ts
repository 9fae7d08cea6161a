import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import { type EtcdCluster, EtcdMember } from '../test/kit/cluster.ts';
import { monitorForCrash } from '../test/kit/crashes.ts';
import type { FaultLink } from '../test/kit/fault-link.ts';
import { freePort } from '../test/kit/ports.ts';
import { ReplicaPair } from '../test/kit/replica-pair.ts';
import { Syncer, type SyncerOptions } from '../test/kit/syncer.ts';
import type { Ensemble } from '../test/sources/zookeeper/kit/ensemble.ts';
import { LARGE_QUOTA } from './clusters.ts';
import type { Build } from './types.ts';

const ADD_LEARNER_RETRIES = 60;
/** How many characters of a process's output are quoted in errors. */
const OUTPUT_TAIL_LENGTH = 2_000;

/**
 * A process under test that replicates a source: etcd-syncer in either mode, an etcd learner or
 * another tool. Its figures are named `replica_*`.
 */
export interface Replica extends AsyncDisposable {
  readonly pid: number;
  /** The client URL that serves the replicated data: the destination's, or the learner's own. */
  readonly readUrl: string;
  /** True for a native etcd learner, which does not serve watches. */
  readonly isLearner?: true;
}

interface SyncerReplica extends Replica {
  readonly syncer: Syncer;
}

/** Optional proxies on etcd-syncer's connections. */
export interface Proxies {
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
  { destination: destinationProxy, peer }: Proxies = {},
  build?: Build,
): Promise<SyncerReplica> {
  const args = [
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destinationProxy?.url ?? destination.endpoints.join(',')}`,
    ...(peer === undefined ? [] : [`--initial-advertise-peer-urls=${peer.url}`]),
  ];
  const syncer = await Syncer.create(args, { ...profiling(profileDir), ...build });
  if (peer !== undefined) peer.target = syncer.peerUrl;
  const id = await addLearner(source, peer?.url ?? syncer.peerUrl);
  const stopMonitoring = startMonitored(syncer);
  return {
    syncer,
    get pid() {
      return syncer.pid;
    },
    readUrl: destination.endpoints[0] ?? '',
    async [Symbol.asyncDispose]() {
      stopMonitoring();
      // The CPU profile is only written on a graceful exit.
      if (syncer.isRunning) await syncer.kill('SIGTERM');
      await syncer[Symbol.asyncDispose]();
      await source.etcdctl(['member', 'remove', id]);
    },
  };
}

/** Starts etcd-syncer with --source=watch, which needs no learner. */
export function startWatcher(
  source: EtcdCluster,
  destination: EtcdCluster,
): Promise<SyncerReplica> {
  const from = ['--source=watch', `--source-endpoints=${source.endpoints.join(',')}`];
  return startWithoutLearner(from, destination);
}

/** Starts etcd-syncer as an observer of a ZooKeeper ensemble. */
export function startObserver(
  ensemble: Ensemble,
  destination: EtcdCluster,
): Promise<SyncerReplica> {
  return startWithoutLearner([...ensemble.flags(), '--prefix=/dubbo'], destination);
}

async function startWithoutLearner(
  args: readonly string[],
  to: EtcdCluster,
): Promise<SyncerReplica> {
  const syncer = await Syncer.create([...args, `--dest-endpoints=${to.endpoints.join(',')}`]);
  const stopMonitoring = startMonitored(syncer);
  return {
    syncer,
    get pid() {
      return syncer.pid;
    },
    readUrl: to.endpoints[0] ?? '',
    async [Symbol.asyncDispose]() {
      stopMonitoring();
      await syncer[Symbol.asyncDispose]();
    },
  };
}

/** Starts etcd-syncer. If it exits before the returned function is called, the benchmark fails. */
function startMonitored(syncer: Syncer): () => void {
  syncer.start();
  return monitorForCrash(() =>
    syncer.isRunning
      ? undefined
      : `etcd-syncer has exited:\n${syncer.output.slice(-OUTPUT_TAIL_LENGTH)}`,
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
  const options = { standbyFlags: [LARGE_QUOTA], syncerOptions: profiling(profileDir) };
  const pair = await ReplicaPair.start({ programs, source, size, ...options });
  const { syncer } = pair;
  const stopMonitoring = startMonitored(syncer);
  return {
    get pid() {
      return syncer.pid;
    },
    readUrl: pair.members[0]?.clientUrl ?? '',
    async [Symbol.asyncDispose]() {
      stopMonitoring();
      const { source: sourceStatus } = await syncer.status();
      await syncer.kill('SIGTERM');
      await pair[Symbol.asyncDispose]();
      if (sourceStatus.member_id !== undefined)
        await source.etcdctl(['member', 'remove', sourceStatus.member_id]);
    },
  };
}

/** Starts `etcdctl make-mirror` from the source's etcd release. */
export function startMakeMirror(
  source: EtcdCluster,
  destination: EtcdCluster,
  proxy?: FaultLink,
): Promise<Replica> {
  const target = (proxy?.url ?? destination.endpoints[0] ?? '').replace('http://', '');
  const args = [`--endpoints=${source.endpoints.join(',')}`, 'make-mirror', target];
  return startOtherTool('make-mirror', source.programs.etcdctl, args, destination);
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
  return startOtherTool('zk2etcd', program, args, destination);
}

async function startOtherTool(
  name: string,
  program: string,
  args: readonly string[],
  destination: EtcdCluster,
): Promise<Replica> {
  const env = { PATH: process.env.PATH, ETCDCTL_API: '3' };
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], env });
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => {
    stderr = (stderr + chunk.toString('utf8')).slice(-OUTPUT_TAIL_LENGTH);
  });
  await once(child, 'spawn');
  const stopMonitoring = monitorForCrash(() =>
    child.exitCode === null && child.signalCode === null
      ? undefined
      : `${name} has exited:\n${stderr}`,
  );
  return {
    get pid() {
      return child.pid ?? 0;
    },
    readUrl: destination.endpoints[0] ?? '',
    async [Symbol.asyncDispose]() {
      stopMonitoring();
      await killAndWait(child);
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
  const id = await addLearner(source, advertised);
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
    readUrl: member.clientUrl,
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
async function addLearner(source: EtcdCluster, peerUrl: string): Promise<string> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return (await source.addLearner(peerUrl)).toString(16);
    } catch (error) {
      if (attempt === ADD_LEARNER_RETRIES || !String(error).includes('unhealthy cluster'))
        throw error;
      await sleep(500);
    }
  }
}

async function killAndWait(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}
