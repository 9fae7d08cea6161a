import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { differences, readContents } from '../../test/kit/compare.ts';
import type { FaultLink } from '../../test/kit/fault-link.ts';
import type { Syncer } from '../../test/kit/syncer.ts';
import { type Backlog, putsOnly, putsThenMixed } from '../backlog.ts';
import { pidsOf, startDestination, startSource } from '../clusters.ts';
import { Http2Puts } from '../http2-puts.ts';
import { Meter, type Metered } from '../measure.ts';
import { forEachNumber, RawClient } from '../raw-client.ts';
import {
  type Proxies,
  type Replica,
  startLearner,
  startMakeMirror,
  startSyncer,
} from '../replicas.ts';
import { rounds } from '../rounds.ts';
import { runWorker } from '../run-worker.ts';
import type { Build, Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

const BACKLOG = 300_000;
const FILL_IN_FLIGHT = 256;
/** make-mirror is far too slow to finish the backlog, so its rate is sampled for this long. */
const MIRROR_SECONDS = 10;
const LIMIT_OPS = 1_000;
const LIMIT_IN_FLIGHT = 2;
/** Makes the source retain its whole log, so that a new member starts from the first entry. */
export const WHOLE_LOG = ['--snapshot-count=100000000'];

const LIMIT_WORKER = fileURLToPath(new URL('../limit-worker.ts', import.meta.url));

export const catchUp: Scenario = {
  name: 'catch-up',
  what: "Catching up from empty on a backlog of single 128 B puts in the source's log.",
  ratio: { figure: 'rate_per_s', of: 'limit' },
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const keys = Math.max(1_000, Math.round(BACKLOG * options.scale));
  await using source = await startSource(options, WHOLE_LOG);
  const backlog = putsOnly(keys);
  await fill(options, source, backlog);
  const builds = [...options.builds].map(
    ([name, build]) => [name, () => syncer(options, source, backlog, undefined, build)] as const,
  );
  await rounds(options, {
    limit: () => limit(options, keys),
    'etcd-syncer': () => syncer(options, source, backlog),
    ...Object.fromEntries(builds),
    'native learner': () => measureWholeRun(source, backlog, () => startLearner(source, WHOLE_LOG)),
    'make-mirror': () => mirror(options, source),
  });
}

/** Writes the backlog to the source, one log entry per operation. */
export async function fill(
  options: ScenarioOptions,
  source: EtcdCluster,
  { entries, barriers, operation }: Backlog,
): Promise<void> {
  options.progress(`filling the source with ${entries} entries`);
  const client = new RawClient(source.endpoints[0] ?? '');
  const puts = new Http2Puts(source.endpoints[0] ?? '');
  const write = async (number: number): Promise<void> => {
    const { key, value } = operation(number);
    if (value !== undefined) await puts.put(key, value);
    else await client.call('KV/DeleteRange', new Writer().byteStringField(1, key).finish());
  };
  let from = 0;
  for (const to of [...barriers, entries]) {
    await forEachNumber(from, to, FILL_IN_FLIGHT, write);
    from = to;
  }
  puts.close();
  client.close();
}

/**
 * Measures the destination's maximum write rate with pre-encoded requests, for putsOnly or
 * putsThenMixed.
 */
export async function limit(
  options: ScenarioOptions,
  keys: number,
  { valueBytes = 128, mixed = false } = {},
): Promise<Figures> {
  await using cluster = await startDestination(options);
  const meter = new Meter({ destination: pidsOf(cluster) });
  const { seconds } = await runWorker<{ seconds: number }>(LIMIT_WORKER, {
    endpoint: cluster.endpoints[0] ?? '',
    keys,
    mixed: String(mixed),
    ops: LIMIT_OPS,
    'in-flight': LIMIT_IN_FLIGHT,
    'value-bytes': valueBytes,
  });
  const entries = mixed ? putsThenMixed(keys).entries : keys;
  return { rate_per_s: entries / seconds, ...meter.read() };
}

/** @param setUpProxies called once the destination is running */
export async function syncer(
  options: ScenarioOptions,
  source: EtcdCluster,
  backlog: Backlog,
  setUpProxies: (destination: EtcdCluster) => Proxies = () => ({}),
  build?: Build,
): Promise<Figures> {
  await using destination = await startDestination(options);
  const started = performance.now();
  const { profileDir } = options;
  await using replica = await startSyncer(
    source,
    destination,
    profileDir,
    setUpProxies(destination),
    build,
  );
  const figures = await measureCatchUp(source, replica, backlog, started, {
    destination: pidsOf(destination),
  });
  const means = await readSyncerFigures(replica.syncer);
  // Verify the copy outside the timed section: a fast but wrong run must not produce a figure.
  await replica.syncer.caughtUp();
  const found = differences(
    await readContents(source.endpoints),
    await readContents(destination.endpoints),
  );
  if (found.length > 0) throw new Error(`the destination differs: ${found[0]}`);
  return { ...figures, ...means };
}

/**
 * Reads etcd-syncer's own metrics, including the count and mean duration of batches and log fsyncs.
 */
export async function readSyncerFigures(syncer: Syncer): Promise<Figures> {
  const text = await syncer.get('/metrics');
  const value = (name: string): number =>
    Number(new RegExp(`^etcd_syncer_${name} (\\S+)$`, 'm').exec(text)?.[1] ?? Number.NaN);
  const [batches, fsyncs] = [value('batch_seconds_count'), value('log_fsync_seconds_count')];
  return {
    received_mb: value('peer_received_bytes_total') / 1024 ** 2,
    batches,
    batch_ms: (1000 * value('batch_seconds_sum')) / batches,
    fsyncs,
    stall_p999_ms: 1000 * value('event_loop_stall_p999_seconds'),
    guard_failures: value('guard_failures_total'),
    fsync_ms: (1000 * value('log_fsync_seconds_sum')) / fsyncs,
  };
}

/**
 * For a process that serves no reads until it has caught up. Its rate is computed over the whole
 * run.
 */
async function measureWholeRun(
  source: EtcdCluster,
  backlog: Backlog,
  start: () => Promise<Replica>,
): Promise<Figures> {
  const started = performance.now();
  await using replica = await start();
  const { whole_s = 0, ...figures } = await measureCatchUp(source, replica, backlog, started, {});
  return { ...figures, whole_s, rate_per_s: backlog.entries / whole_s };
}

export async function mirror(
  options: ScenarioOptions,
  source: EtcdCluster,
  proxyTo: (destination: EtcdCluster) => FaultLink | undefined = () => undefined,
): Promise<Figures> {
  await using destination = await startDestination(options);
  await using replica = await startMakeMirror(source, destination, proxyTo(destination));
  const client = new RawClient(replica.readUrl);
  try {
    const meter = meterOf(source, replica, { destination: pidsOf(destination) });
    await until(async () => (await client.count()) > 0);
    const [before, started] = [await client.count(), performance.now()];
    await sleep(MIRROR_SECONDS * 1000 * Math.min(1, 4 * options.scale));
    const done = (await client.count()) - before;
    return { rate_per_s: (1000 * done) / (performance.now() - started), ...meter.read() };
  } finally {
    client.close();
  }
}

/**
 * Times the arrival of the first and the last key. Entries arrive in order, so the last key implies
 * all others.
 */
export async function measureCatchUp(
  source: EtcdCluster,
  replica: Replica,
  { entries, first: firstKey, last: lastKey, keys }: Backlog,
  startedMs: number,
  others: Metered,
): Promise<Figures> {
  const client = new RawClient(replica.readUrl);
  try {
    const meter = meterOf(source, replica, others);
    await until(() => client.has(firstKey));
    const first = performance.now();
    await until(() => client.has(lastKey));
    const last = performance.now();
    const figures = meter.read();
    const count = await client.count();
    if (count !== keys) throw new Error(`only ${count} of ${keys} keys were replicated`);
    return {
      rate_per_s: (1000 * entries) / (last - first),
      whole_s: (last - startedMs) / 1000,
      ...figures,
    };
  } finally {
    client.close();
  }
}

function meterOf(source: EtcdCluster, replica: Replica, others: Metered): Meter {
  return new Meter({ replica: replica.pid, source: pidsOf(source), ...others });
}
