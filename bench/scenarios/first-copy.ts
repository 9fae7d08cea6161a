import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { randomValue, registryValue } from '../../test/kit/registry-values.ts';
import { startSource } from '../clusters.ts';
import * as onLoopback from '../contenders.ts';
import { variantsOf } from '../contenders.ts';
import { timeFirstCopy } from '../measure-first-copy.ts';
import { benchKey, forEachNumber, RawClient } from '../raw-client.ts';
import { rounds, scaled } from '../rounds.ts';
import {
  hasSites,
  LEARNER,
  MIRROR_MODE,
  REPLICA_MODE,
  type SiteContender,
  startSites,
  WATCH_SOURCE,
} from '../site-contenders.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const KEYS = 25_000;
const VALUE_BYTES = 4_000;
const MEGABITS_PER_SECOND = 20;
const IN_FLIGHT = 32;
/** Like any source that has run for a while, it has discarded the start of its log. */
const TRIMMED_LOG = ['--snapshot-count=10000'];

interface Conditions {
  readonly value: typeof registryValue;
  readonly lossPercent?: number;
}

const CONDITIONS: Readonly<Record<string, Conditions>> = {
  'slow line': { value: registryValue },
  'lossy line': { value: registryValue, lossPercent: 1 },
  'random values': { value: randomValue },
};

export const firstCopy: Scenario = {
  name: 'first-copy',
  what: `From process start until the last of 100 MB of a registry's JSON can be read: between two sites at ${MEGABITS_PER_SECOND} Mbit/s, also with 1% loss or random values, and on loopback.`,
  compared: ['whole_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const contenders = [LEARNER, MIRROR_MODE, REPLICA_MODE, WATCH_SOURCE];
  const betweenSites = Object.entries(hasSites(options) ? CONDITIONS : {}).flatMap(
    ([name, conditions]) =>
      variantsOf(name, contenders, LEARNER, (run, each) => measure(run, each, conditions)),
  );
  const local = [onLoopback.LEARNER, onLoopback.MIRROR_MODE, onLoopback.REPLICA_MODE];
  const loopback = variantsOf('loopback', local, onLoopback.LEARNER, measureOnLoopback);
  await rounds(options, [...betweenSites, ...loopback]);
}

async function measure(
  options: ScenarioOptions,
  contender: SiteContender,
  { value, lossPercent }: Conditions,
): Promise<Figures> {
  await using pair = await startSites(options, contender, TRIMMED_LOG);
  const { line } = pair.sites;
  const keys = await load(options, pair.source, value);
  await line.limitRate(MEGABITS_PER_SECOND);
  if (lossPercent !== undefined) await line.lose(lossPercent);
  await using replica = await contender.start(options, pair);
  const figures = await timeFirstCopy(pair.source, replica, keys);
  return { ...figures, line_mb: line.bytesFrom('a') / 1024 ** 2 };
}

async function measureOnLoopback(
  options: ScenarioOptions,
  contender: onLoopback.Contender,
): Promise<Figures> {
  await using source = await startSource(options, TRIMMED_LOG);
  const keys = await load(options, source, registryValue);
  await using replica = await contender.start(options, source);
  return await timeFirstCopy(source, replica, keys);
}

/** Returns the number of keys. */
async function load(
  options: ScenarioOptions,
  source: EtcdCluster,
  value: Conditions['value'],
): Promise<number> {
  const keys = scaled(options, KEYS);
  using client = new RawClient(source);
  const put = (number: number) => client.put(benchKey(number), value(number, VALUE_BYTES));
  await forEachNumber(0, keys - 1, IN_FLIGHT, put);
  await put(keys - 1);
  return keys;
}
