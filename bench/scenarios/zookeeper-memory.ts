import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { Etcd3 } from 'etcd3';
import { MemorySampler } from '../../test/drills/memory.ts';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { Syncer } from '../../test/kit/syncer.ts';
import {
  BIG_ENSEMBLE,
  fillRegistry,
  nodesOf,
  providersOf,
} from '../../test/mirror/sources/zookeeper/kit/big-registry.ts';
import { Ensemble } from '../../test/mirror/sources/zookeeper/kit/ensemble.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../../test/mirror/sources/zookeeper/kit/jars.ts';
import { Shell } from '../../test/mirror/sources/zookeeper/kit/java-client.ts';
import { startDestination } from '../clusters.ts';
import { cpuSeconds, peakRssBytes } from '../measure.ts';
import { MemoryLimit, NoCgroup } from '../memory-limit.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { expectProviders, observerArgs, SESSIONS } from '../zookeeper-registry.ts';

const MIB = 1024 ** 2;
const LIMIT_MIB = 512;
/** The share of the limit that the Helm chart gives to the heap. */
const HEAP_SHARE = 5 / 8;
/** The registry's sessions expire after this long. */
const TIMEOUT_MS = 600_000;

export const zookeeperMemory: Scenario = {
  name: 'zookeeper-memory',
  what: `The first copy of a Dubbo registry, and a restart after it has changed, with and without a memory cgroup of ${LIMIT_MIB} MiB; the destination's memory and disk.`,
  compared: ['first_s', 'restart_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const skipReason = whyNoZooKeeper(NEWEST_ZOOKEEPER);
  if (skipReason !== undefined) {
    options.progress(`not run: ${skipReason}`);
    return;
  }
  const limited = async (run: ScenarioOptions): Promise<Figures> => {
    using limit = new MemoryLimit(LIMIT_MIB * MIB);
    const figures = await measure(run, limit);
    return { ...figures, cgroup_peak_mb: limit.peakBytes / MIB };
  };
  try {
    await rounds(options, [
      { name: 'limited', isSyncer: true, baselines: ['unlimited'], measure: limited },
      { name: 'unlimited', isSyncer: true, measure: each => measure(each) },
    ]);
  } catch (error) {
    if (!(error instanceof NoCgroup)) throw error;
    options.progress(`not run: ${error.message}; --variant unlimited needs no cgroup`);
  }
}

async function measure(options: ScenarioOptions, limit?: MemoryLimit): Promise<Figures> {
  const sessions = scaled(options, SESSIONS, 1);
  await using ensemble = await Ensemble.start(BIG_ENSEMBLE);
  using _sessions = await fillRegistry(ensemble, sessions);
  await using destination = await startDestination(options);
  await using syncer = await Syncer.create(observerArgs(ensemble, destination), {
    ...options.build,
    launcher: [...(limit?.launcher ?? []), ...(options.build.launcher ?? [])],
    env: { NODE_OPTIONS: `--max-old-space-size=${LIMIT_MIB * HEAP_SHARE}` },
  });
  const [member] = destination.members;
  if (member === undefined) throw new Error('the destination has no member');
  const destinationMemory = new MemorySampler(() => member.pid);
  try {
    const first = await measureStart('first', syncer, destination, nodesOf(sessions));
    // After a change, the restart builds a second state next to the first. Otherwise it would only
    // compare.
    await using shell = new Shell(ensemble);
    await shell.run('open a 30000');
    await shell.run(`create a PERSISTENT ${providersOf(0)}/new`);
    const restart = await measureStart('restart', syncer, destination, nodesOf(sessions) + 1);
    const figures = {
      ...first,
      ...restart,
      destination_cpu_s: cpuSeconds(member.pid),
      destination_rss_mb: peakRssBytes(member.pid) / MIB,
      destination_anonymous_mb: destinationMemory.max.anonymous / MIB,
      destination_database_mb: statSync(join(member.dataDir, 'member/snap/db')).size / MIB,
      destination_wal_mb: walBytes(join(member.dataDir, 'member/wal')) / MIB,
    };
    await expectProviders(destination, sessions);
    return figures;
  } finally {
    destinationMemory.stop();
  }
}

/**
 * Runs etcd-syncer until it has caught up. Fails if the process is killed, or if the destination
 * does not have exactly `keys` keys.
 */
async function measureStart(
  name: string,
  syncer: Syncer,
  destination: EtcdCluster,
  keys: number,
): Promise<Figures> {
  const started = performance.now();
  syncer.start();
  const { pid } = syncer;
  const memory = new MemorySampler(() => pid);
  const client = new Etcd3({ hosts: destination.endpoints });
  try {
    await syncer.caughtUp(TIMEOUT_MS);
    const figures = {
      [`${name}_s`]: (performance.now() - started) / 1_000,
      [`${name}_cpu_s`]: cpuSeconds(pid),
      [`${name}_rss_mb`]: peakRssBytes(pid) / MIB,
      [`${name}_anonymous_mb`]: memory.max.anonymous / MIB,
      [`${name}_disk_read_mb`]: diskReadBytes(pid) / MIB,
    };
    const count = await client.getAll().prefix('/dubbo').count();
    if (count !== keys) throw new Error(`${name}: the destination has ${count} of ${keys} keys`);
    const exitCode = await syncer.kill('SIGTERM');
    if (exitCode !== 0) throw new Error(`${name}: etcd-syncer exited with ${exitCode}`);
    return figures;
  } finally {
    memory.stop();
    client.close();
  }
}

/** Bytes that missed the page cache. Many times the size of the data directory would mean thrashing. */
function diskReadBytes(pid: number): number {
  return Number(/^read_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

function walBytes(dir: string): number {
  return readdirSync(dir)
    .filter(name => name.endsWith('.wal'))
    .reduce((sum, name) => sum + statSync(join(dir, name)).size, 0);
}
