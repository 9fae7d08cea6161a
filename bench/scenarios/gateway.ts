import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { primaryPrefix } from '../../src/clusters/primary/record.ts';
import { loadConfig } from '../../src/config/load.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { Program } from '../../test/kit/program.ts';
import { startDestination, startSource } from '../clusters.ts';
import { type Contender, MIRROR_MODE, REPLICA_MODE, variantsOf } from '../contenders.ts';
import {
  ETCD_GATEWAY,
  type GatewayKind,
  type RunningGateway,
  SYNCER_GATEWAY,
  servesNewConnection,
  startGateway,
} from '../gateways.ts';
import { cpuSeconds, nowMs, peakRssBytes, percentiles } from '../measure.ts';
import { PipelinedCalls } from '../pipelined-calls.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { type SyncerReplica, verify } from '../replica.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

const MIB = 1024 ** 2;
/** The length of each timed load. */
const LOAD_MS = 1_500;
const WARM_UP_READS = 15_000;
const BUSY_CLIENTS = 32;
const CONNECTIONS = 5_000;
/** Each fills several megabytes of the kernel's buffers. */
const STALLED_CLIENTS = 100;
const STALL_MS = 2_000;
const HELD_MS = 10_000;
const HELD_WRITE = Buffer.alloc(1_024);
/** More than the kernel buffers for a connection through a gateway. */
const DATABASE_MIB = 32;
const SNAPSHOT = '/etcdserverpb.Maintenance/Snapshot';

type Request = (client: RawClient) => Promise<unknown>;

const rangeRequest = (number: number): Uint8Array =>
  new Writer().byteStringField(1, benchKey(number)).finish();
const write: Request = client => client.put(benchKey(0), benchValue(0));
const read: Request = client => client.call('KV/Range', rangeRequest(0));
const readLarge: Request = client => client.call('KV/Range', rangeRequest(1));

export const gateway: Scenario = {
  name: 'gateway',
  what: "Latency, throughput and memory against `etcd gateway`, and the time from a primary record's commit until a new connection reaches the new primary.",
  compared: ['read_p50_ms', 'write_p50_ms', 'read_per_s', 'write_per_s', 'large_per_s'],
  run: options =>
    rounds(options, [
      ...variantsOf('forwarding', [SYNCER_GATEWAY, ETCD_GATEWAY], ETCD_GATEWAY, measureForwarding),
      { name: 'etcd-syncer, holding', isSyncer: true, measure: measureHold },
      ...[MIRROR_MODE, REPLICA_MODE].map(mode => ({
        name: `${mode.name}, failover`,
        isSyncer: true,
        measure: (withBuild: ScenarioOptions) => measureFailover(withBuild, mode),
      })),
    ]),
};

async function measureForwarding(options: ScenarioOptions, kind: GatewayKind): Promise<Figures> {
  await using source = await startSource(options);
  await using destination = await startDestination(options);
  using direct = new RawClient(source);
  await write(direct);
  for (let n = 1; n <= DATABASE_MIB; n += 1) await direct.put(benchKey(n), Buffer.alloc(MIB));
  const endpoints = { source: source.endpoints, destination: destination.endpoints };
  await using running = await startGateway(options, kind, endpoints);
  const speed = await measureSpeed(options, running);
  return kind.isSyncer ? { ...speed, ...(await measureMemory(options, running)) } : speed;
}

async function measureSpeed(
  options: ScenarioOptions,
  { url, pid }: RunningGateway,
): Promise<Figures> {
  const loadMs = scaled(options, LOAD_MS, 100);
  /** Returns each request's duration. Each client has one connection, and one request in flight. */
  const load = async (clients: number, request: Request): Promise<number[]> => {
    const durationsMs: number[] = [];
    const endMs = nowMs() + loadMs;
    await forEachNumber(0, clients, clients, async () => {
      using client = new RawClient(url, PipelinedCalls);
      for (let startedMs = nowMs(); startedMs < endMs; startedMs = nowMs()) {
        await request(client);
        durationsMs.push(nowMs() - startedMs);
      }
    });
    return durationsMs;
  };
  const throughput = async (name: string, clients: number, request: Request): Promise<Figures> => {
    const [startedMs, cpuBefore] = [nowMs(), cpuSeconds(pid)];
    const { length } = await load(clients, request);
    return {
      [`${name}_per_s`]: (length * 1_000) / (nowMs() - startedMs),
      [`${name}_cpu_us`]: ((cpuSeconds(pid) - cpuBefore) * 1e6) / length,
    };
  };
  for (let left = scaled(options, WARM_UP_READS); left > 0;)
    left -= (await load(BUSY_CLIENTS, read)).length;
  return {
    ...(await throughput('read', BUSY_CLIENTS, read)),
    ...(await throughput('write', BUSY_CLIENTS, write)),
    ...percentiles('read', await load(1, read)),
    ...percentiles('write', await load(1, write)),
    ...(await throughput('large', 4, readLarge)),
  };
}

async function measureMemory(
  options: ScenarioOptions,
  { url, pid }: RunningGateway,
): Promise<Figures> {
  const clients: PipelinedCalls[] = [];
  try {
    await forEachNumber(0, scaled(options, CONNECTIONS, 100), BUSY_CLIENTS, async () => {
      const client = new PipelinedCalls(url);
      clients.push(client);
      await client.call('/etcdserverpb.KV/Range', rangeRequest(0));
    });
    const connected_rss_mb = peakRssBytes(pid) / MIB;

    const stalled = clients.slice(0, scaled(options, STALLED_CLIENTS, 1));
    for (const client of stalled) client.pause();
    const first = Promise.race(stalled.map(client => client.call(SNAPSHOT, Buffer.of())));
    await Promise.race([first, sleep(STALL_MS)]);
    const stalled_rss_mb = peakRssBytes(pid) / MIB;
    for (const client of stalled.slice(0, 1)) client.resume();
    if ((await first).length < DATABASE_MIB * MIB) throw new Error('a snapshot was cut short');
    return { connected_rss_mb, stalled_rss_mb };
  } finally {
    for (const client of clients) client.close();
  }
}

async function measureHold(options: ScenarioOptions): Promise<Figures> {
  await using source = await startSource(options);
  await using destination = await startDestination(options);
  const endpoints = { source: source.endpoints, destination: destination.endpoints };
  await using running = await startGateway(options, SYNCER_GATEWAY, endpoints);
  await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  const { hostname, port } = new URL(running.url);
  // The gateway resets a client that sends too much, which then connects again.
  const open = (): Socket => connect(Number(port), hostname).on('error', () => undefined);
  let clients = Array.from({ length: scaled(options, CONNECTIONS, 100) }, open);
  for (const endMs = nowMs() + scaled(options, HELD_MS, 500); nowMs() < endMs; await sleep(100)) {
    clients = clients.map(client => (client.destroyed ? open() : client));
    for (const client of clients) client.write(HELD_WRITE);
  }
  for (const client of clients) client.destroy();
  return { held_rss_mb: peakRssBytes(running.pid) / MIB };
}

async function measureFailover(
  options: ScenarioOptions,
  mode: Contender<SyncerReplica>,
): Promise<Figures> {
  await using source = await startSource(options);
  await using replica = await mode.start(options, source);
  await verify(source, replica);
  const destination = replica.members.map(({ clientUrl }) => clientUrl);
  const endpoints = { source: source.endpoints, destination };
  await using running = await startGateway(options, SYNCER_GATEWAY, endpoints);
  await Promise.all(source.members.map(member => member.stop('SIGKILL')));

  using standby = new RawClient(replica.readUrl, PipelinedCalls);
  const records = primaryPrefix(loadConfig({}, {}).checkpointPrefix);
  const args = ['promote', '--accept-loss', `--data-dir=${replica.syncer.dataDir}`];
  await using command = new Program(args, {}, options.build);
  let lastAbsentMs = nowMs();
  for (; ; await sleep(2)) {
    const [askedMs, hadExited] = [nowMs(), !command.isRunning];
    if ((await standby.count(records)) > 0) break;
    if (hadExited) throw new Error(`the promotion wrote no record:\n${command.stderr}`);
    lastAbsentMs = askedMs;
  }
  await until(() => servesNewConnection(running.url));
  const follow_ms = nowMs() - lastAbsentMs;

  if ((await command.exited()) !== 0) throw new Error(`the promotion failed:\n${command.stderr}`);
  using client = new RawClient(running.url);
  await write(client);
  await until(() => standby.has(benchKey(0)));
  return { follow_ms };
}
