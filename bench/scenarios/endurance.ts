import { SYNCER } from '../contenders.ts';
import { quantile } from '../measure.ts';
import { LAG_FIGURES, recordLags } from '../measure-lag.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const MINUTES = 10;

export const endurance: Scenario = {
  name: 'endurance',
  what: `Single 128 B puts at the source's maximum rate for ${MINUTES} minutes: lag in each tenth of the run.`,
  compared: ['put_per_s', ...LAG_FIGURES],
  run: options => rounds(options, [{ ...SYNCER, measure }]),
};

async function measure(options: ScenarioOptions): Promise<Figures> {
  const seconds = 60 * MINUTES * Math.min(1, options.scale);
  const { lags, figures } = await recordLags(options, SYNCER, { kind: 'puts', rate: 0, seconds });
  const tenth = Math.ceil(lags.length / 10);
  const p99s = Array.from({ length: 10 }, (_, i) =>
    quantile(lags.slice(i * tenth, (i + 1) * tenth), 0.99),
  );
  return {
    ...figures,
    first_tenth_p99_ms: p99s[0] ?? Number.NaN,
    last_tenth_p99_ms: p99s.at(-1) ?? Number.NaN,
    worst_tenth_p99_ms: Math.max(...p99s),
  };
}
