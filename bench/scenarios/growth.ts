import { cpuSeconds } from '../measure.ts';
import { measureWrites } from '../measure-writes.ts';
import { benchKey, benchValue, forEachNumber, type RawClient } from '../raw-client.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { STRIDE } from '../workloads.ts';

const KEYS = [10_000, 100_000, 1_000_000];
const VALUE_BYTES = 256;
const PUTS = 50_000;
const IN_FLIGHT = 64;

const ENTRIES = 10_000_000;
/** The number of keys that those entries overwrite. */
const ENTRY_KEYS = 100_000;
const ENTRIES_IN_FLIGHT = 256;
/**
 * Compact as a production cluster does. Otherwise the database could not hold so many revisions.
 */
const COMPACT_EVERY = 500_000;

export const growth: Scenario = {
  name: 'growth',
  what: `The cost of overwriting scattered keys with ${VALUE_BYTES} B values, by number of keys and by number of entries already replicated.`,
  compared: ['replica_us_per_put'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const size = (count: number): number => Math.min(count, scaled(options, count));
  const byKeys = KEYS.map(keys => ({
    name: `${keys} keys`,
    isSyncer: true,
    baselines: keys === KEYS[0] ? [] : [`${KEYS[0]} keys`],
    measure: (run: ScenarioOptions) => byKey(run, keys === KEYS[0] ? keys : size(keys), size(PUTS)),
  }));
  await rounds(options, [
    ...byKeys,
    { name: `${ENTRIES} entries`, isSyncer: true, measure: run => byEntry(run, size(ENTRIES)) },
  ]);
}

async function byKey(options: ScenarioOptions, keys: number, puts: number): Promise<Figures> {
  const figures = await measureWrites(options, { keys, valueBytes: VALUE_BYTES }, async setup => {
    await forEachNumber(0, puts, IN_FLIGHT, number => overwrite(setup.source, keys, number));
    await setup.untilReplicated();
    return {};
  });
  return perPut(figures, puts);
}

/** Replicates the puts in ten parts, and also reports the cost of the first and the last part. */
async function byEntry(options: ScenarioOptions, entries: number): Promise<Figures> {
  const keys = Math.min(ENTRY_KEYS, entries);
  const figures = await measureWrites(options, { keys, valueBytes: VALUE_BYTES }, async setup => {
    const { source, replicaPid } = setup;
    const put = async (number: number): Promise<void> => {
      const revision = await overwrite(source, keys, number);
      if (number % COMPACT_EVERY === COMPACT_EVERY - 1) await source.compact(revision);
    };
    const tenths: number[] = [];
    for (let part = 0; part < 10; part += 1) {
      const from = Math.round((part * entries) / 10);
      const to = Math.round(((part + 1) * entries) / 10);
      const before = cpuSeconds(replicaPid);
      await forEachNumber(from, to, ENTRIES_IN_FLIGHT, put);
      await setup.untilReplicated();
      tenths.push((1e6 * (cpuSeconds(replicaPid) - before)) / (to - from));
      options.progress(`${to} entries: ${tenths.at(-1)?.toFixed(1)} us each`);
    }
    return { first_tenth_us: Number(tenths[0]), last_tenth_us: Number(tenths.at(-1)) };
  });
  return perPut(figures, entries);
}

function overwrite(client: RawClient, keys: number, number: number): Promise<number> {
  return client.put(benchKey((number * STRIDE) % keys), benchValue(number, VALUE_BYTES));
}

function perPut(figures: Figures, puts: number): Figures {
  return {
    rate_per_s: puts / Number(figures.seconds),
    replica_us_per_put: (1e6 * Number(figures.replica_cpu_s)) / puts,
    ...figures,
  };
}
