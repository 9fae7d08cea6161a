import type { Simulation } from './launch.ts';
import type { Job } from './worker.ts';
import type { Mode } from './world/setup.ts';
import { PAIRS, type PairName, SITUATIONS, type SituationName } from './world/situations.ts';

/** A job, and the options that replay it. */
export interface NamedJob extends Job {
  readonly name: string;
}

export function* seeds(job: Job, runs: number): Generator<NamedJob> {
  const options = (['mode', 'regression', 'scenario', 'operation'] as const)
    .filter(option => job[option] !== undefined)
    .map(option => ` --${option} '${job[option]}'`);
  for (let seed = job.seed; seed < job.seed + runs; seed += 1)
    yield { ...job, seed, name: `--seed ${seed}${options.join('')}` };
}

interface SweepOptions {
  readonly seed: number;
  readonly mode?: Mode | undefined;
  /** A case's name, `pair/situation/call/failure`, or the first parts of one. */
  readonly only?: string | undefined;
  /** Takes one of this many cases. The seed decides which. */
  readonly stride?: number | undefined;
}

/** Runs each situation once to count its calls, and yields a case for each call and failure. */
export async function* sweepCases(
  simulation: Simulation,
  { seed, mode, only = '', stride = 1 }: SweepOptions,
): AsyncGenerator<NamedJob> {
  const wanted = only === '' ? [] : only.split('/');
  const isWanted = (...parts: unknown[]): boolean =>
    parts.every((part, i) => i >= wanted.length || wanted[i] === String(part));
  let count = seed;
  for (const pair of Object.keys(PAIRS) as PairName[]) {
    for (const situation of Object.keys(SITUATIONS) as SituationName[]) {
      if ((mode ?? PAIRS[pair].mode) !== PAIRS[pair].mode || !isWanted(pair, situation)) continue;
      const name = `--sweep --seed ${seed} --case ${pair}/${situation}`;
      const faultless = { seed, sweep: { pair, situation }, name };
      const { calls, failure: problem } = await simulation.run(faultless);
      if (problem !== undefined) yield faultless;
      for (const [call, { failures }] of problem === undefined ? calls.entries() : []) {
        for (const failure of failures) {
          if (!isWanted(pair, situation, call, failure) || count++ % stride !== 0) continue;
          const sweep = { pair, situation, fault: { call, failure } };
          yield { seed, sweep, name: `${name}/${call}/${failure}` };
        }
      }
    }
  }
}
