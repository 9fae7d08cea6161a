import { loadInBulk } from '../bulk-load.ts';
import { startSource } from '../clusters.ts';
import { MAKE_MIRROR, variantsOf, WATCH_SOURCE } from '../contenders.ts';
import { measureFirstCopy, sampleMakeMirror } from '../measure-first-copy.ts';
import { LAG_FIGURES, measureLag } from '../measure-lag.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';

const KEYS = 1_000_000;
const VALUE_BYTES = 128;

export const watch: Scenario = {
  name: 'watch',
  what: `Using client URLs only: the initial copy of keys with ${VALUE_BYTES} B values, then puts at the source's maximum rate.`,
  compared: ['rate_per_s', ...LAG_FIGURES],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const keys = scaled(options, KEYS);
  await using source = await startSource(options);
  await loadInBulk(source, keys, VALUE_BYTES);
  const contenders = [MAKE_MIRROR, WATCH_SOURCE];
  await rounds(options, [
    ...variantsOf('first copy', contenders, MAKE_MIRROR, (run, each) =>
      each.isSyncer ? measureFirstCopy(run, each, source, keys) : sampleMakeMirror(run, source),
    ),
    ...variantsOf('following', contenders, MAKE_MIRROR, (run, each) =>
      measureLag(run, each, { rate: 0 }),
    ),
  ]);
}
