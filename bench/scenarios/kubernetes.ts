import { LEARNER, MIRROR_MODE, REPLICA_MODE, variantsOf } from '../contenders.ts';
import { kubernetesWorkload } from '../kubernetes-workload.ts';
import { CATCH_UP_FIGURES, measureCatchUp } from '../measure-catch-up.ts';
import { LAG_FIGURES, measureLag } from '../measure-lag.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';

const BACKLOG = 60_000;
const BACKLOG_COMPACTIONS = 2;
/** Requests per second. */
const RATE = 300;

export const kubernetes: Scenario = {
  name: 'kubernetes',
  what: "kube-apiserver's writes: compare-and-swap on 3,000 keys of 0.5 to 5 KB, events with leases, and compactions. A backlog as in `catch-up`, and lag as in `steady`.",
  compared: [...CATCH_UP_FIGURES, ...LAG_FIGURES],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const entries = scaled(options, BACKLOG);
  const workload = kubernetesWorkload(Math.ceil(entries / BACKLOG_COMPACTIONS));
  const contenders = [MIRROR_MODE, REPLICA_MODE, LEARNER];
  await rounds(options, [
    ...variantsOf('backlog', contenders, LEARNER, (run, each) =>
      measureCatchUp(run, each, { entries, workload }),
    ),
    ...variantsOf(`${RATE}/s`, contenders, LEARNER, (run, each) =>
      measureLag(run, each, { kind: 'kubernetes', rate: RATE }),
    ),
  ]);
}
