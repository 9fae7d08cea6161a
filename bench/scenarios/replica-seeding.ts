import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { EtcdCluster } from '../../test/kit/cluster.ts';
import { FaultLink } from '../../test/kit/fault-link.ts';
import { ReplicaPair } from '../../test/kit/replica-pair.ts';
import { Uplink } from '../../test/kit/uplink.ts';
import { putsOnly } from '../backlog.ts';
import { encodeBulkTxn } from '../bulk-load.ts';
import { LARGE_QUOTA } from '../clusters.ts';
import { peakRssBytes } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { startLearner } from '../replicas.ts';
import { rounds } from '../rounds.ts';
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
const MEMBERS = 3;
const LAST_KEY = '/seeded' as ByteString;

interface Setting {
  readonly name: string;
  readonly megabytes: number;
  /** The link between the two sites; undefined = loopback. */
  readonly link?: { readonly mbit: number; readonly roundTripMs: number };
}

const SETTINGS: readonly Setting[] = [
  { name: '2 GB', megabytes: 2_000 },
  { name: '100 MB at 20 Mbit/s and 80 ms', megabytes: 100, link: { mbit: 20, roundTripMs: 80 } },
];

/** The proxies in front of the source's ports, and of the learner's peer port. */
type Links = Readonly<Record<'peer' | 'client' | 'learner', FaultLink>>;

export const replicaSeeding: Scenario = {
  name: 'replica-seeding',
  what: 'Initial copy in replica mode to three members, under writes and health checks, compared with one native learner that joins the same source.',
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  for (const setting of SETTINGS) {
    const [replicaVariant, nativeVariant] = [
      `${setting.name}: replica mode`,
      `${setting.name}: native learner`,
    ];
    if (options.variants?.some(name => name === replicaVariant || name === nativeVariant) === false)
      continue;
    await using peer = await FaultLink.start();
    await using client = await FaultLink.start();
    await using learner = await FaultLink.start();
    const links = setting.link && slowDown({ peer, client, learner }, setting.link);
    await using source = await filledSource(options, setting, links);
    await rounds(options, {
      [replicaVariant]: () => seedStandby(options, source, links),
      [nativeVariant]: () => seedLearner(source, links),
    });
  }
}

function slowDown(links: Links, { mbit, roundTripMs }: NonNullable<Setting['link']>): Links {
  const [out, back] = [new Uplink(mbit * 125_000), new Uplink(mbit * 125_000)];
  const delayMs = roundTripMs / 2;
  links.peer.set({ delayMs, uplinks: { answers: out, requests: back } });
  links.client.set({ delayMs, uplinks: { answers: out, requests: back } });
  links.learner.set({ delayMs, uplinks: { answers: back, requests: out } });
  return links;
}

async function filledSource(
  options: ScenarioOptions,
  { megabytes }: Setting,
  links: Links | undefined,
): Promise<EtcdCluster> {
  const source = await EtcdCluster.start({
    programs: options.source,
    flags: [LARGE_QUOTA, SHORT_LOG],
    // A hash reads the whole database.
    ctlFlags: ['--command-timeout=300s'],
    advertisePeer: async url => {
      if (links !== undefined) links.peer.target = url;
      return links?.peer.url ?? url;
    },
  });
  const [endpoint = ''] = source.endpoints;
  if (links !== undefined) links.client.target = endpoint;
  options.progress(`filling the source with ${megabytes * options.scale} MB`);
  const writer = new RawClient(endpoint);
  const txns = Math.ceil((megabytes * 1e6 * options.scale) / VALUE.length / KEYS_PER_TXN);
  const operation = (n: number) => ({ key: benchKey(n), value: VALUE });
  const backlog = { ...putsOnly(txns * KEYS_PER_TXN), operation };
  await forEachNumber(0, txns, 2, async n => {
    await writer.txn(encodeBulkTxn(backlog, n * KEYS_PER_TXN, (n + 1) * KEYS_PER_TXN));
  });
  await forEachNumber(
    0,
    AGEING_PUTS,
    64,
    async n => void (await writer.put(LAST_KEY, benchValue(n))),
  );
  writer.close();
  return source;
}

async function seedStandby(
  options: ScenarioOptions,
  source: EtcdCluster,
  links: Links | undefined,
): Promise<Figures> {
  const proxyArgs = links && [
    `--source-endpoints=${links.client.url}`,
    `--initial-advertise-peer-urls=${links.learner.url}`,
  ];
  await using pair = await ReplicaPair.start({
    programs: options.destination,
    source,
    size: MEMBERS,
    standbyFlags: [LARGE_QUOTA],
    syncerArgs: proxyArgs ?? [],
  });
  const { syncer, members } = pair;
  if (links !== undefined) links.learner.target = syncer.peerUrl;
  const urls = members.map(({ clientUrl }) => clientUrl);
  const [endpoint = ''] = source.endpoints;
  const before = await snapshotsSent(endpoint);
  syncer.start();
  const seconds_s = await timeUntilServed(source, urls);
  const peak_mb = peakRssBytes(syncer.pid) / 1e6;
  await pair.untilEqual();
  const received = await Promise.all(urls.map(url => sum(url, /^etcd_network_snapshot_receive_s/)));
  const figures = {
    seconds_s,
    peak_mb,
    database_mb: (await sum(endpoint, /^etcd_mvcc_db_total_size_in_bytes/)) / 1e6,
    source_transfers: (await snapshotsSent(endpoint)) - before,
    member_transfers: Math.max(...received),
  };
  const { member_id = '' } = (await syncer.status()).source;
  await syncer.kill('SIGTERM');
  await source.etcdctl(['member', 'remove', member_id]);
  return figures;
}

async function seedLearner(source: EtcdCluster, links: Links | undefined): Promise<Figures> {
  await using learner = await startLearner(source, [LARGE_QUOTA], links?.learner);
  return { seconds_s: await timeUntilServed(source, [learner.readUrl]) };
}

/**
 * Writes to the source and checks the members' health until all of them serve the source's data.
 * Returns the seconds taken.
 */
async function timeUntilServed(source: EtcdCluster, urls: readonly string[]): Promise<number> {
  const startedMs = performance.now();
  const writer = new RawClient(source.endpoints[0] ?? '');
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
    for (const client of [writer, ...readers]) client.close();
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
