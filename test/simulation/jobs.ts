import { Dice } from '../oracle/dice.ts';
import type { Simulation } from './launch.ts';
import type { Job } from './worker.ts';
import type { Mode } from './world/setup.ts';
import { SWEPT_PAIRS, sweptSituations } from './world/situations.ts';

/** A job, and the options that replay it. */
export interface NamedJob extends Job {
  readonly name: string;
}

type RunOptions = Partial<Record<'runs' | 'seed' | 'scenario' | 'regression', string>> & {
  readonly trace?: boolean;
};

/** A failure's name has its seed, and must replay that failure alone. */
export function runsOf({ runs, seed, scenario, regression, trace }: RunOptions): string {
  return runs ?? (seed || scenario || regression || trace ? '1' : '1000');
}

export function* seeds(job: Job, runs: number): Generator<NamedJob> {
  const options = (['mode', 'regression', 'scenario', 'operation'] as const)
    .filter(option => job[option] !== undefined)
    .map(option => ` --${option} '${job[option]}'`);
  if (job.hasArchive) options.push(' --archive');
  for (let seed = job.seed; seed < job.seed + runs; seed += 1)
    yield { ...job, seed, name: `--seed ${seed}${options.join('')}` };
}

interface SweepOptions {
  readonly seed: number;
  readonly mode?: Mode | undefined;
  /** A case's name, `pair/situation/call/fault`, or the first parts of one. A part may be a list, or `*`. */
  readonly only?: string | undefined;
  /** Takes one of this many cases. The seed decides which. */
  readonly stride?: number | undefined;
}

/** Runs each situation once to list its calls, and yields a case for each call and fault. */
export async function* sweepCases(
  simulation: Simulation,
  { seed, mode, only = '*', stride = 1 }: SweepOptions,
): AsyncGenerator<NamedJob> {
  const wanted = only.split('/').map(part => (part === '*' ? undefined : part.split(',')));
  const isWanted = (...parts: unknown[]): boolean =>
    parts.every((part, i) => wanted[i]?.includes(String(part)) ?? true);
  const isSampled = sampler(seed, stride);
  for (const [pair, situation] of sweptSituations()) {
    if (mode !== undefined && mode !== SWEPT_PAIRS[pair].mode) continue;
    if (!isWanted(pair, situation)) continue;
    const name = `--sweep --seed ${seed} --case ${pair}/${situation}`;
    const faultless = { seed, sweep: { pair, situation }, name };
    const { calls, failure } = await simulation.run(faultless);
    if (failure !== undefined) yield faultless;
    for (const [call, { faults }] of failure === undefined ? calls.entries() : []) {
      for (const fault of faults) {
        if (!(isWanted(pair, situation, call, fault) && isSampled(fault))) continue;
        const sweep = { pair, situation, injection: { call, fault } };
        yield { seed, sweep, name: `${name}/${call}/${fault}` };
      }
    }
  }
}

/** Chooses one at random from every `stride` cases of a kind, so that a small sample has the rare kinds too. */
export function sampler(seed: number, stride: number): (kind: string) => boolean {
  const dice = new Dice(seed);
  const kinds = new Map<string, { readonly seen: number; readonly chosen: number }>();
  return kind => {
    const { seen, chosen: earlier } = kinds.get(kind) ?? { seen: 0, chosen: 0 };
    const chosen = seen % stride === 0 ? seen + dice.roll(stride) : earlier;
    kinds.set(kind, { seen: seen + 1, chosen });
    return seen === chosen;
  };
}
