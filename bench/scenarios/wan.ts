import { FaultLink } from '../../test/kit/fault-link.ts';
import { type Contender, MAKE_MIRROR, SYNCER } from '../contenders.ts';
import { CATCH_UP_FIGURES, measureCatchUp } from '../measure-catch-up.ts';
import { LAG_FIGURES, measureLag } from '../measure-lag.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Scenario, ScenarioOptions } from '../types.ts';
import { putsOnly } from '../workloads.ts';
import { BACKLOG } from './catch-up.ts';

/** make-mirror writes one key per round trip. */
const MAKE_MIRROR_BACKLOG = 300;
const ROUND_TRIP_MS = 30;
/** Puts per second. The source on a slow machine cannot sustain the higher rate. */
const STEADY_RATES = [2_000, 5_000];

export const wan: Scenario = {
  name: 'wan',
  what: `A backlog of single 128 B puts, then a steady rate, with a ${ROUND_TRIP_MS} ms round trip to the source or the destination. All traffic goes through proxies, even when there is no delay.`,
  compared: [...CATCH_UP_FIGURES, ...LAG_FIGURES],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  await using source = await FaultLink.start();
  await using peer = await FaultLink.start();
  await using destination = await FaultLink.start();
  const delayOnly = (far: readonly FaultLink[]): void => {
    for (const proxy of [source, peer, destination])
      proxy.set({ delayMs: far.includes(proxy) ? ROUND_TRIP_MS / 2 : 0 });
  };
  const catchUp =
    (far: readonly FaultLink[], contender: Contender = SYNCER, entries = BACKLOG) =>
    (run: ScenarioOptions) => {
      delayOnly(far);
      const proxies = { sourcePeers: [source], peer, destination };
      return measureCatchUp(run, contender, putsOnly(scaled(run, entries, 30)), proxies);
    };
  const baselines = ['no delay'];
  await rounds(options, [
    { name: 'no delay', isSyncer: true, measure: catchUp([]) },
    { name: 'source far', isSyncer: true, baselines, measure: catchUp([source, peer]) },
    { name: 'destination far', isSyncer: true, baselines, measure: catchUp([destination]) },
    {
      name: 'make-mirror, destination far',
      measure: catchUp([destination], MAKE_MIRROR, MAKE_MIRROR_BACKLOG),
    },
    ...STEADY_RATES.map(rate => ({
      name: `steady ${rate}/s, destination far`,
      isSyncer: true,
      measure: (run: ScenarioOptions) => {
        delayOnly([destination]);
        return measureLag(run, SYNCER, { rate }, { destination });
      },
    })),
  ]);
}
