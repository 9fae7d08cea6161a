import { LOAD_OPS } from '../bulk-load.ts';
import { SYNCER } from '../contenders.ts';
import { CATCH_UP_FIGURES, measureCatchUp, measureLimit } from '../measure-catch-up.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';
import { putsThenMixed } from '../workloads.ts';

const KEYS = 150_000;

export const mixed: Scenario = {
  name: 'mixed',
  what: 'A backlog of single 128 B puts, followed by scattered overwrites and deletes of the same keys.',
  compared: CATCH_UP_FIGURES,
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  // With a multiple of LOAD_OPS, no transaction of the loader touches a key twice.
  const backlog = putsThenMixed(LOAD_OPS * scaled(options, KEYS / LOAD_OPS, 1));
  await rounds(options, [
    { name: 'limit', measure: run => measureLimit(run, backlog) },
    { ...SYNCER, baselines: ['limit'], measure: run => measureCatchUp(run, SYNCER, backlog) },
  ]);
}
