import { performance } from 'node:perf_hooks';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import {
  DESTINATION_PROCESSOR,
  pinToProcessor,
  SOURCE_PROCESSOR,
} from '../../test/kit/processor.ts';
import { pidsOf, startSource } from '../clusters.ts';
import { type Contender, LEARNER, MAKE_MIRROR, SYNCER } from '../contenders.ts';
import { Meter, quantile } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { meterOf, untilReplicated, verify } from '../replica.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const SECONDS = 10;
/** Unmeasured time for the JIT to compile, and for logs and caches to reach their steady size. */
const WARM_UP_SECONDS = 15;
const IN_FLIGHT = 32;

export const sourceLoad: Scenario = {
  name: 'source-load',
  what: 'The cost of replication to the source: 32 clients put 128 B values as fast as they are acknowledged. All processes share one machine; --apart pins each side to its own processor.',
  compared: ['put_per_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const variants = [LEARNER, SYNCER, MAKE_MIRROR].map(contender => ({
    ...contender,
    baselines: contender === LEARNER ? ['no replication'] : ['no replication', LEARNER.name],
    measure: (run: ScenarioOptions) => measure(run, contender),
  }));
  await rounds(options, [{ name: 'no replication', measure: each => measure(each) }, ...variants]);
}

async function measure(options: ScenarioOptions, contender?: Contender): Promise<Figures> {
  await using source = await startSource(options);
  await using replica = await contender?.start(options, source);
  using client = new RawClient(source);
  if (replica !== undefined) await untilReplicated(source, replica);
  if (options.apart) await pinSides(source, replica ? [replica, ...replica.members] : []);
  const put = async (number: number): Promise<number> => {
    const sent = performance.now();
    await client.put(benchKey(number), benchValue(number));
    return performance.now() - sent;
  };
  const warm = await putFor(WARM_UP_SECONDS * Math.min(1, options.scale), 0, put);
  const meter = replica ? meterOf(source, replica) : new Meter({ source: pidsOf(source) });
  const { latencies, seconds } = await putFor(
    Math.max(1, SECONDS * Math.min(1, options.scale)),
    warm.latencies.length,
    put,
  );
  const used = meter.read();
  // make-mirror is minutes behind by now.
  if (replica !== undefined && contender !== MAKE_MIRROR) await verify(source, replica);
  return {
    put_per_s: latencies.length / seconds,
    p50_ms: quantile(latencies, 0.5),
    p99_ms: quantile(latencies, 0.99),
    ...used,
  };
}

/**
 * Puts keys, starting at number `from`, for `seconds`. Returns the latency of each put in
 * milliseconds.
 */
async function putFor(
  seconds: number,
  from: number,
  put: (number: number) => Promise<number>,
): Promise<{ readonly latencies: readonly number[]; readonly seconds: number }> {
  const latencies: number[] = [];
  const started = performance.now();
  await forEachNumber(
    from,
    Number.POSITIVE_INFINITY,
    IN_FLIGHT,
    async number => {
      latencies.push(await put(number));
    },
    () => performance.now() > started + 1_000 * seconds,
  );
  return { latencies, seconds: (performance.now() - started) / 1_000 };
}

/**
 * Pins each side to its own processor. This process generates the load, so it shares the source's.
 */
async function pinSides(
  source: EtcdCluster,
  others: readonly { readonly pid: number }[],
): Promise<void> {
  for (const { pid } of [process, ...source.members]) await pinToProcessor(SOURCE_PROCESSOR, pid);
  for (const { pid } of others) await pinToProcessor(DESTINATION_PROCESSOR, pid);
}
