import { LEARNER, MAKE_MIRROR, SYNCER } from '../contenders.ts';
import { CATCH_UP_FIGURES, measureCatchUp, measureLimit } from '../measure-catch-up.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';
import { putsOnly } from '../workloads.ts';

export const BACKLOG = 300_000;
/** make-mirror would need minutes for the full backlog. */
const MAKE_MIRROR_BACKLOG = 10_000;

export const catchUp: Scenario = {
  name: 'catch-up',
  what: 'Catching up on single 128 B puts that accumulated while the process was frozen.',
  compared: CATCH_UP_FIGURES,
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const backlog = putsOnly(scaled(options, BACKLOG));
  const shortBacklog = putsOnly(scaled(options, MAKE_MIRROR_BACKLOG, 100));
  await rounds(options, [
    { name: 'limit', measure: run => measureLimit(run, backlog) },
    {
      ...SYNCER,
      baselines: ['limit', LEARNER.name, MAKE_MIRROR.name],
      measure: run => measureCatchUp(run, SYNCER, backlog),
    },
    { ...LEARNER, baselines: ['limit'], measure: run => measureCatchUp(run, LEARNER, backlog) },
    { ...MAKE_MIRROR, measure: run => measureCatchUp(run, MAKE_MIRROR, shortBacklog) },
  ]);
}
