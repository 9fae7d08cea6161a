import { fileURLToPath } from 'node:url';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { pidsOf, startDestination, startSource } from '../clusters.ts';
import { type KeyArrivals, pollRevision, watchKeys } from '../key-arrivals.ts';
import { Meter, quantile } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { type Replica, startLearner, startMakeMirror, startSyncer } from '../replicas.ts';
import { rounds } from '../rounds.ts';
import { runWorker } from '../run-worker.ts';
import type { Build, Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

/** Puts per second; 0 = the maximum rate with 32 in flight. */
const RATES = [100, 300, 1_000, 0];
const SECONDS = 10;
const HIGHEST_IN_FLIGHT = 32;
const WORKER = fileURLToPath(new URL('../load-worker.ts', import.meta.url));
/** Unmeasured puts, so that the initial copy is complete and the JIT has compiled the hot path. */
const WARM_UP = 40_000;
/** The warm-up for natively compiled programs. */
export const NATIVE_WARM_UP = 1_000;
const WARM_UP_IN_FLIGHT = 4;

export const steady: Scenario = {
  name: 'steady',
  what: "Single 128 B puts at a steady rate: lag from the source's acknowledgement until a client sees the replicated key, through a watch or, on a native learner, by polling every millisecond.",
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const syncer = (rate: number, build?: Build) =>
    measure(options, rate, (from, to) => startSyncer(from, to, options.profileDir, {}, build));
  const native = (rate: number, start: Start) => measure(options, rate, start, NATIVE_WARM_UP);
  const variants = RATES.flatMap(rate => {
    const at = rate === 0 ? 'at most' : `${rate}/s`;
    return [
      [`etcd-syncer, ${at}`, () => syncer(rate)],
      ...[...options.builds].map(
        ([name, build]) => [`${name}, ${at}`, () => syncer(rate, build)] as const,
      ),
      [`make-mirror, ${at}`, () => native(rate, startMakeMirror)],
      [`native learner, ${at}`, () => native(rate, from => startLearner(from, []))],
    ] as const;
  });
  await rounds(options, Object.fromEntries(variants));
}

export type Start = (source: EtcdCluster, destination: EtcdCluster) => Promise<Replica>;

export async function measure(
  options: ScenarioOptions,
  rate: number,
  start: Start,
  warmUp = WARM_UP,
): Promise<Figures> {
  const seconds = Math.max(1, SECONDS * Math.min(1, options.scale));
  const { lags, put_per_s, used } = await measureLags(options, rate, seconds, start, warmUp);
  return { put_per_s, ...lagFigures(lags), ...used };
}

export function lagFigures(lags: readonly number[]): Figures {
  return {
    lag_p50_ms: quantile(lags, 0.5),
    lag_p99_ms: quantile(lags, 0.99),
    lag_max_ms: quantile(lags, 1),
  };
}

/** The lag of each put in milliseconds, in order, and the resources that the processes used. */
export interface Lags {
  readonly lags: readonly number[];
  readonly put_per_s: number;
  readonly used: Figures;
}

/**
 * @param rate puts per second; 0 = the source's maximum
 * @param warmUp the number of initial puts that are not measured
 */
export async function measureLags(
  options: ScenarioOptions,
  rate: number,
  seconds: number,
  start: Start,
  warmUp = WARM_UP,
): Promise<Lags> {
  await using source = await startSource(options);
  await using destination = await startDestination(options);
  await using replica = await start(source, destination);
  const client = new RawClient(source.endpoints[0] ?? '');
  let arrivalsToClose: KeyArrivals | undefined;
  try {
    const arrivals = await trackArrivals(replica);
    arrivalsToClose = arrivals;
    await forEachNumber(0, warmUp, WARM_UP_IN_FLIGHT, number =>
      client.put(benchKey(number), benchValue(number)),
    );
    await until(async () => arrivals.count === warmUp);
    const meter = new Meter({
      replica: replica.pid,
      source: pidsOf(source),
      destination: pidsOf(destination),
    });
    const loaded = await load(source.endpoints[0] ?? '', rate, warmUp, 1_000 * seconds);
    const { answeredMs } = loaded;
    await until(async () => arrivals.count === warmUp + answeredMs.length);
    // A key can be seen before its put is acknowledged, which counts as zero lag.
    const lags = answeredMs.map((at, number) => Math.max(0, arrivals.seenMs(warmUp + number) - at));
    return { lags, put_per_s: answeredMs.length / loaded.seconds, used: meter.read() };
  } finally {
    client.close();
    await arrivalsToClose?.close();
  }
}

/**
 * Starts recording when keys arrive. First waits for the replicated cluster to respond, since it
 * may still be starting.
 */
async function trackArrivals({ readUrl, isLearner }: Replica): Promise<KeyArrivals> {
  const client = new RawClient(readUrl);
  try {
    await until(async () => (await client.revision()) > 0);
  } finally {
    client.close();
  }
  return isLearner ? await pollRevision(readUrl) : await watchKeys([readUrl]);
}

/** The output of load-worker.ts. */
interface Load {
  readonly seconds: number;
  /** When each put was acknowledged, in order, on the `nowMs` clock. */
  readonly answeredMs: readonly number[];
}

function load(endpoint: string, rate: number, from: number, milliseconds: number): Promise<Load> {
  return runWorker(WORKER, {
    endpoint,
    rate,
    from,
    ms: milliseconds,
    'in-flight': HIGHEST_IN_FLIGHT,
  });
}
