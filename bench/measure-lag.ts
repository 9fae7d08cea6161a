import type { EtcdCluster } from '../test/kit/cluster.ts';
import { until as untilSoon } from '../test/kit/until.ts';
import { lagsOf, pollRevision, watchValues } from './arrivals.ts';
import { startSource } from './clusters.ts';
import type { Contender, Proxies } from './contenders.ts';
import { percentiles, quantile } from './measure.ts';
import { forEachNumber, RawClient } from './raw-client.ts';
import { meterOf, type Replica, untilReplicated } from './replica.ts';
import { runLoad, type SteadyLoad, workloadOf } from './steady-load.ts';
import type { Figures, ScenarioOptions } from './types.ts';

const SECONDS = 10;
/** Unmeasured requests, so that the JIT has compiled the hot path. */
export const WARM_UP = 40_000;
/** The warm-up for natively compiled programs. */
const NATIVE_WARM_UP = 1_000;
const WARM_UP_IN_FLIGHT = 4;

/** The figures by which lags are compared. */
export const LAG_FIGURES = ['lag_p50_ms', 'lag_p99_ms'];

/** Measures the lag under ten seconds of steady load. */
export async function measureLag(
  options: ScenarioOptions,
  contender: Contender,
  { kind = 'puts', rate }: { readonly kind?: SteadyLoad['kind']; readonly rate: number },
  proxies?: Proxies,
): Promise<Figures> {
  const seconds = Math.max(1, SECONDS * Math.min(1, options.scale));
  return (await recordLags(options, contender, { kind, rate, seconds }, proxies)).figures;
}

interface Lags {
  /** Of each write in milliseconds, in order. */
  readonly lags: readonly number[];
  readonly figures: Figures;
}

/** Also returns the lag of each write. */
export async function recordLags(
  options: ScenarioOptions,
  contender: Contender,
  load: SteadyLoad,
  proxies?: Proxies,
): Promise<Lags> {
  await using source = await startSource(options);
  await using replica = await contender.start(options, source, proxies);
  return await observeLags(options, source, replica, load);
}

/** Like `recordLags`, for a contender that is already running. */
export async function observeLags(
  options: ScenarioOptions,
  source: EtcdCluster,
  replica: Replica,
  load: SteadyLoad,
): Promise<Lags> {
  const { workload, prefix } = workloadOf(load);
  await untilReplicated(source, replica);
  const { readUrl } = replica;
  await using arrivals = replica.learners
    ? pollRevision(readUrl)
    : await watchValues(readUrl, prefix);
  using client = new RawClient(source);
  const warmUp = Math.min(1, options.scale) * (replica.syncer ? WARM_UP : NATIVE_WARM_UP);
  await forEachNumber(0, warmUp, WARM_UP_IN_FLIGHT, await workload(client));
  await untilReplicated(source, replica);

  const meter = meterOf(source, replica);
  // Every contender is measured on the same requests, however long its warm-up was.
  const job = { ...load, endpoint: source.endpoints[0] ?? '', from: WARM_UP };
  const { acknowledged, seconds } = await runLoad(job);
  await untilReplicated(source, replica);
  const used = meter.read();
  const writes = acknowledged.filter(([revision]) => revision > 0);
  const revisionOf = (number: number): number => acknowledged[number - job.from]?.[0] ?? 0;
  let lags: number[] = [];
  await untilSoon(() => {
    lags = lagsOf(writes, arrivals.seen(revisionOf));
    return !lags.some(Number.isNaN);
  }, 'all writes to be seen');
  await replica.expectEqual();
  const put_per_s = acknowledged.length / seconds;
  return { lags, figures: { put_per_s, ...lagFigures(lags), ...used } };
}

export function lagFigures(lags: readonly number[]): Figures {
  return { ...percentiles('lag', lags), lag_max_ms: quantile(lags, 1) };
}
