import { LEARNER, MAKE_MIRROR, MIRROR_MODE, REPLICA_MODE, variantsOf } from '../contenders.ts';
import { CATCH_UP_FIGURES, measureCatchUp } from '../measure-catch-up.ts';
import { LAG_FIGURES, measureLag } from '../measure-lag.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';
import { putsOnly } from '../workloads.ts';
import { BACKLOG } from './catch-up.ts';

/** Puts per second. */
const RATES = [100, 300];

export const replicaMode: Scenario = {
  name: 'replica-mode',
  what: 'Both modes with single 128 B puts: a backlog as in `catch-up`, compared with a native learner, and lag as in `steady`, compared with make-mirror.',
  compared: [...CATCH_UP_FIGURES, ...LAG_FIGURES],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const backlog = putsOnly(scaled(options, BACKLOG));
  const contenders = [REPLICA_MODE, MIRROR_MODE, LEARNER];
  await rounds(options, [
    ...variantsOf('backlog', contenders, LEARNER, (run, each) =>
      measureCatchUp(run, each, backlog),
    ),
    ...RATES.flatMap(rate =>
      variantsOf(`${rate}/s`, [...contenders, MAKE_MIRROR], MAKE_MIRROR, (run, each) =>
        measureLag(run, each, { rate }),
      ),
    ),
  ]);
}
