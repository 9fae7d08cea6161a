import { networkInterfaces } from 'node:os';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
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
import { pidsOf, startDestination } from '../clusters.ts';
import { Meter, nowMs } from '../measure.ts';
import { LAG_FIGURES, lagFigures } from '../measure-lag.ts';
import { type Running, runSyncer, runTool } from '../processes.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';
import { expectProviders, observerArgs, SESSIONS } from '../zookeeper-registry.ts';

/** The number of new providers whose lag is measured, one per service. */
const SAMPLES = 100;
const SAMPLE_GAP_MS = 100;
/** The interval between key counts. Each count makes the destination scan all keys. */
const COUNT_MS = 250;
/** A process counts as idle if it uses less CPU time than this per second. */
const IDLE_CPU_S = 0.1;

type Start = (ensemble: Ensemble, destination: EtcdCluster) => Promise<Running>;

export const zookeeper: Scenario = {
  name: 'zookeeper',
  what: "A Dubbo registry with 100 providers per session: the time from start-up until all are in etcd, then the lag from ZooKeeper's acknowledgement until a watch sees a new provider.",
  compared: ['whole_s', ...LAG_FIGURES],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const skipReason = whyNoZooKeeper(NEWEST_ZOOKEEPER);
  if (skipReason !== undefined) {
    options.progress(`not run: ${skipReason}`);
    return;
  }
  const program = findZk2etcd(options);
  const zk2etcd = {
    name: 'zk2etcd',
    baselines: ['etcd-syncer'],
    measure: () => measure(options, (from, to) => runTool(program ?? '', zk2etcdArgs(from, to))),
  };
  await rounds(options, [
    { name: 'etcd-syncer', isSyncer: true, measure: measureObserver },
    ...(program === undefined ? [] : [zk2etcd]),
  ]);
}

function measureObserver(options: ScenarioOptions): Promise<Figures> {
  return measure(options, async (from, to) =>
    runSyncer(await Syncer.create(observerArgs(from, to), options.build)),
  );
}

/** Runs zk2etcd 1.3.0 for /dubbo, standalone: without Kubernetes, Redis or periodic full syncs. */
function zk2etcdArgs(ensemble: Ensemble, destination: EtcdCluster): string[] {
  return [
    'sync',
    '--leader-elect=false',
    '--log-level=error',
    '--fullsync-interval=0s',
    `--zookeeper-servers=${ensemble.clients}`,
    `--etcd-servers=${destination.endpoints.join(',')}`,
  ];
}

/**
 * Returns the binary that ZK2ETCD names. zk2etcd serves profiles on port 80 of every address, so it
 * is only run where loopback is the only interface.
 */
function findZk2etcd({ progress }: ScenarioOptions): string | undefined {
  const program = process.env.ZK2ETCD;
  const addresses = Object.values(networkInterfaces()).flat();
  if (program === undefined) progress('skipping zk2etcd: ZK2ETCD is not set to its binary');
  else if (addresses.every(address => address?.internal)) return program;
  else progress('skipping zk2etcd: it needs a network namespace, see bench/README.md');
  return undefined;
}

/** Each run starts its own ensemble, because the registry's sessions expire after ten minutes. */
async function measure(options: ScenarioOptions, start: Start): Promise<Figures> {
  const sessions = scaled(options, SESSIONS, 1);
  await using ensemble = await Ensemble.start(BIG_ENSEMBLE);
  using _sessions = await fillRegistry(ensemble, sessions);
  await using destination = await startDestination(options);
  await using replica = await start(ensemble, destination);
  const meter = new Meter({ replica: replica.pid, destination: pidsOf(destination) });
  const memory = new MemorySampler(() => replica.pid);
  const client = new Etcd3({ hosts: destination.endpoints });
  try {
    const count = (): Promise<number> => client.getAll().prefix('/dubbo').count();
    await until(async () => (await count()) === nodesOf(sessions), COUNT_MS);
    const whole_s = (nowMs() - replica.startedMs) / 1_000;
    await untilIdle(replica);
    const lags = lagFigures(await sampleLags(ensemble, client));
    const used = { ...meter.read(), anonymous_mb: memory.max.anonymous / 1024 ** 2 };
    // zk2etcd does not map sessions to leases, so only its keys are counted.
    if (replica.syncer !== undefined) await expectProviders(destination, sessions);
    return { whole_s, ...lags, ...used };
  } finally {
    memory.stop();
    client.close();
  }
}

/**
 * Waits for start-up to finish. zk2etcd sets its watches after its initial copy, and misses earlier
 * changes.
 */
async function untilIdle({ pid }: Running): Promise<void> {
  await until(async () => {
    const meter = new Meter({ replica: pid });
    await sleep(1_000);
    return (meter.read().replica_cpu_s ?? 0) < IDLE_CPU_S;
  });
}

/**
 * Milliseconds from ZooKeeper's acknowledgement to the destination's watch event, for each new
 * provider.
 */
async function sampleLags(ensemble: Ensemble, client: Etcd3): Promise<number[]> {
  const seenMs = new Map<string, number>();
  const answeredMs = new Map<string, number>();
  const watcher = await client.watch().prefix('/dubbo/').create();
  watcher.on('put', ({ key }) => seenMs.set(key.toString(), performance.now()));
  await using shell = new Shell(ensemble);
  try {
    await shell.run('open a 30000');
    for (let service = 0; service < SAMPLES; service += 1) {
      const path = `${providersOf(service)}/new`;
      await shell.run(`create a EPHEMERAL ${path} 1`);
      answeredMs.set(path, performance.now());
      await sleep(SAMPLE_GAP_MS);
    }
    await until(async () => [...answeredMs.keys()].every(path => seenMs.has(path)));
  } finally {
    await watcher.cancel();
  }
  return [...answeredMs].map(([path, atMs]) => Math.max(0, (seenMs.get(path) ?? 0) - atMs));
}
