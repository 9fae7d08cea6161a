import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { compareVersions } from '../../test/kit/binaries-types.ts';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { FaultLink } from '../../test/kit/fault-link.ts';
import { Uplink } from '../../test/kit/uplink.ts';
import { encodeBulkTxn } from '../bulk-load.ts';
import { startSource } from '../clusters.ts';
import {
  type Contender,
  LEARNERS,
  learnerFlags,
  type Proxies,
  REPLICA_MODE,
} from '../contenders.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { meterOf, verify } from '../replica.ts';
import { rounds, selectVariants } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

/** Random bytes of the size of a large Kubernetes object. */
const VALUE = randomBytes(16_000);
const KEYS_PER_TXN = 64;
/**
 * etcd retains 5,000 entries before a snapshot. After more puts than that, a new member needs a
 * snapshot.
 */
const AGEING_PUTS = 7_000;
const SHORT_LOG = '--snapshot-count=1000';
const WRITE_INTERVAL_MS = 50;
const HEALTH_INTERVAL_MS = 1_000;
const LAST_KEY = '/seeded' as ByteString;

interface Setting {
  readonly name: string;
  readonly megabytes: number;
  /** The link between the two sites; undefined = loopback. */
  readonly link?: { readonly mbit: number; readonly roundTripMs: number };
}

const SETTINGS: readonly Setting[] = [
  { name: '1 GB', megabytes: 1_000 },
  { name: '100 MB at 20 Mbit/s and 80 ms', megabytes: 100, link: { mbit: 20, roundTripMs: 80 } },
];

export const replicaSeeding: Scenario = {
  name: 'replica-seeding',
  what: 'Initial copy in replica mode, under writes and health checks, compared with as many native learners as the standby has members.',
  compared: ['seconds_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  for (const { name, megabytes, link } of SETTINGS) {
    await using sourcePeer = await FaultLink.start();
    await using sourceClient = await FaultLink.start();
    await using peer = await FaultLink.start();
    const proxies: Proxies = link ? { sourcePeers: [sourcePeer], sourceClient, peer } : {};
    if (link !== undefined) {
      const [out, back] = [new Uplink(link.mbit * 125_000), new Uplink(link.mbit * 125_000)];
      const delayMs = link.roundTripMs / 2;
      sourcePeer.set({ delayMs, uplinks: { answers: out, requests: back } });
      sourceClient.set({ delayMs, uplinks: { answers: out, requests: back } });
      peer.set({ delayMs, uplinks: { answers: back, requests: out } });
    }
    // Several learners would each fetch the database over the link, and etcd-syncer only once.
    const members = link ? 1 : options.members;
    const variants = [REPLICA_MODE, LEARNERS].map(contender => ({
      name: `${name}: ${contender.name}`,
      isSyncer: contender.isSyncer,
      baselines: contender.isSyncer ? [`${name}: ${LEARNERS.name}`] : [],
      measure: (run: ScenarioOptions): Promise<Figures> =>
        seed({ ...run, members }, contender, source, proxies),
    }));
    if (selectVariants(options, variants).length === 0) continue;
    if (members > 1 && compareVersions(options.source.line, '3.6') < 0)
      throw new Error(
        'etcd allows only one learner before 3.6: add --source 3.6 --destination 3.6',
      );
    const single = { ...options, members: 1 };
    await using source = await startSource(
      single,
      [SHORT_LOG, ...learnerFlags(members)],
      proxies.sourcePeers,
    );
    options.progress(`filling the source with ${megabytes * options.scale} MB`);
    await fill(source, megabytes * 1e6 * options.scale);
    await rounds(options, variants);
  }
}

async function fill(source: EtcdCluster, bytes: number): Promise<void> {
  using writer = new RawClient(source);
  const operation = (n: number) => ({ key: benchKey(n), value: VALUE });
  await forEachNumber(0, Math.ceil(bytes / VALUE.length / KEYS_PER_TXN), 2, n =>
    writer.txn(encodeBulkTxn(operation, n * KEYS_PER_TXN, (n + 1) * KEYS_PER_TXN)),
  );
  await forEachNumber(0, AGEING_PUTS, 64, n => writer.put(LAST_KEY, benchValue(n)));
}

async function seed(
  options: ScenarioOptions,
  contender: Contender,
  source: EtcdCluster,
  proxies: Proxies,
): Promise<Figures> {
  const [endpoint = ''] = source.endpoints;
  const before = await snapshotsSent(endpoint);
  await using replica = await contender.start(options, source, proxies);
  const meter = meterOf(source, replica);
  const urls = (replica.learners ?? replica.members).map(each => each.clientUrl);
  const seconds_s = await timeUntilServed(source, urls);
  const used = meter.read();
  await verify(source, replica);
  const received = await Promise.all(urls.map(url => sum(url, /^etcd_network_snapshot_receive_s/)));
  return {
    seconds_s,
    database_mb: (await sum(endpoint, /^etcd_mvcc_db_total_size_in_bytes/)) / 1e6,
    source_transfers: (await snapshotsSent(endpoint)) - before,
    member_transfers: Math.max(...received),
    ...used,
  };
}

/**
 * Writes to the source and checks the members' health until all of them serve the source's data.
 * Returns the seconds taken.
 */
async function timeUntilServed(source: EtcdCluster, urls: readonly string[]): Promise<number> {
  const startedMs = performance.now();
  using writer = new RawClient(source);
  const readers = urls.map(url => new RawClient(url));
  let isServed = false;
  const repeat = async (intervalMs: number, work: () => Promise<unknown>): Promise<void> => {
    for (; !isServed; await sleep(intervalMs)) await work();
  };
  // `etcdctl endpoint health` lists the alarms, which goes through the raft log. It fails until the member is seeded.
  const checkHealth = (url: string): Promise<unknown> =>
    fetch(`${url}/v3/maintenance/alarm`, {
      method: 'POST',
      body: '{}',
      signal: AbortSignal.timeout(HEALTH_INTERVAL_MS),
    }).then(
      response => response.text(),
      () => undefined,
    );
  const load = Promise.all([
    repeat(WRITE_INTERVAL_MS, () => writer.put(LAST_KEY, benchValue(0))),
    repeat(HEALTH_INTERVAL_MS, () => Promise.all(urls.map(checkHealth))),
  ]);
  try {
    await Promise.race([load, Promise.all(readers.map(each => until(() => each.has(LAST_KEY))))]);
    return (performance.now() - startedMs) / 1_000;
  } finally {
    isServed = true;
    await load;
    for (const reader of readers) reader[Symbol.dispose]();
  }
}

/**
 * The number of snapshot transfers that the source has started, as raft leader and through its
 * client API.
 */
function snapshotsSent(url: string): Promise<number> {
  const names = /^etcd_network_snapshot_send_(success|fail)|^grpc_server_started.*"Snapshot"/;
  return sum(url, names);
}

async function sum(url: string, series: RegExp): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n');
  return lines
    .filter(line => series.test(line))
    .reduce((total, line) => total + Number(line.split(' ').at(-1)), 0);
}
