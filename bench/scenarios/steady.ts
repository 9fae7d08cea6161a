import { fileURLToPath } from 'node:url';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { pidsOf, startDestination, startSource } from '../clusters.ts';
import { Meter, quantile } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { type Replica, startLearner, startMirror, startSyncer } from '../replicas.ts';
import { rounds } from '../rounds.ts';
import { runWorker } from '../run-worker.ts';
import { askForRevision, type Sight, watchKeys } from '../sight.ts';
import type { Build, Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

/** Puts a second; 0 = as many as 32 at once give. */
const RATES = [100, 300, 1_000, 0];
const SECONDS = 10;
const HIGHEST_IN_FLIGHT = 32;
const WORKER = fileURLToPath(new URL('../load-worker.ts', import.meta.url));
/** Puts before the clock starts: the copy has to be there first, and code be compiled. */
const WARM_UP = 40_000;
/** The same for programs that come compiled. */
export const NATIVE_WARM_UP = 1_000;
const WARM_UP_IN_FLIGHT = 4;

export const steady: Scenario = {
  name: 'steady',
  what: 'Single puts of 128 B at a rate; lag from the answer of the source until a client sees the key at the copy: by a watch, at a native learner by asking it every millisecond.',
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
      [`make-mirror, ${at}`, () => native(rate, startMirror)],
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

/** Milliseconds of each put in turn, and what the processes used. */
export interface Lags {
  readonly lags: readonly number[];
  readonly put_per_s: number;
  readonly used: Figures;
}

/**
 * @param rate puts a second; 0 = as many as the source gives
 * @param warmUp puts made first, which are not measured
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
  let sight: Sight | undefined;
  try {
    const seeing = await lookAt(replica);
    sight = seeing;
    await forEachNumber(0, warmUp, WARM_UP_IN_FLIGHT, number =>
      client.put(benchKey(number), benchValue(number)),
    );
    await until(async () => seeing.count === warmUp);
    const meter = new Meter({
      replica: replica.pid,
      source: pidsOf(source),
      destination: pidsOf(destination),
    });
    const loaded = await load(source.endpoints[0] ?? '', rate, warmUp, 1_000 * seconds);
    const { answeredMs } = loaded;
    await until(async () => seeing.count === warmUp + answeredMs.length);
    // A key can be seen before its put is answered here: no lag then.
    const lags = answeredMs.map((at, number) => Math.max(0, seeing.seenMs(warmUp + number) - at));
    return { lags, put_per_s: answeredMs.length / loaded.seconds, used: meter.read() };
  } finally {
    client.close();
    await sight?.close();
  }
}

/** Begins to note when keys arrive, once the copy answers: its member may still be starting. */
async function lookAt({ readAt, isLearner }: Replica): Promise<Sight> {
  const client = new RawClient(readAt);
  try {
    await until(async () => (await client.revision()) > 0);
  } finally {
    client.close();
  }
  return isLearner ? await askForRevision(readAt) : await watchKeys([readAt]);
}

/** What load-worker.ts prints. */
interface Load {
  readonly seconds: number;
  /** By `nowMs`, for each put in turn. */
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
