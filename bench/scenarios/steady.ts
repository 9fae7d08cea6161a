import { LEARNER, MAKE_MIRROR, SYNCER, variantsOf } from '../contenders.ts';
import { LAG_FIGURES, measureLag } from '../measure-lag.ts';
import { rounds } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';

/** Puts per second; 0 = the source's maximum. */
const RATES = [100, 300, 1_000, 0];

export const steady: Scenario = {
  name: 'steady',
  what: "Single 128 B puts at a steady rate: lag from the source's acknowledgement until a client sees the replicated key, through a watch or, on a native learner, by polling every millisecond.",
  compared: LAG_FIGURES,
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const contenders = [SYNCER, MAKE_MIRROR, LEARNER];
  const variants = RATES.flatMap(rate =>
    variantsOf(rate === 0 ? 'at most' : `${rate}/s`, contenders, MAKE_MIRROR, (run, each) =>
      measureLag(run, each, { rate }),
    ),
  );
  await rounds(options, variants);
}
