import type { Figures, ScenarioOptions } from './types.ts';

/** Records a row for one step of a variant. `baselines` are other steps of the same run. */
export type RecordStep = (step: string, figures: Figures, baselines: readonly string[]) => void;

export interface Variant {
  /** Parts separated by commas or colons, such as `replica mode, 100/s`. */
  readonly name: string;
  /** Whether it runs etcd-syncer, and is therefore repeated for each other build. */
  readonly isSyncer?: boolean;
  /** The names of the variants with which it is compared. */
  readonly baselines?: readonly string[];
  readonly measure: (options: ScenarioOptions, recordStep: RecordStep) => Promise<Figures>;
}

/**
 * Runs each selected variant once per round, so that all variants see similar machine conditions.
 */
export async function rounds(options: ScenarioOptions, all: readonly Variant[]): Promise<void> {
  for (let round = 1; round <= options.rounds; round += 1) {
    for (const { name, baselines = [], measure } of selectVariants(options, all, round)) {
      options.progress(`round ${round}: ${name} ...`);
      const recordStep: RecordStep = (step, figures, otherSteps) => {
        const rows = [
          ...otherSteps.map(other => `${name}: ${other}`),
          ...baselines.map(other => `${other}: ${step}`),
        ];
        options.record({ variant: `${name}: ${step}`, baselines: rows, round, figures });
      };
      const figures = await measure(options, recordStep);
      options.record({ variant: name, baselines, round, figures });
    }
  }
}

/**
 * Adds the variants of the other builds, and keeps those that `--variant` selects. A variant's full
 * name selects it in every build. Other text selects each name that has all of its parts.
 * The builds take turns to run first, since a run inherits the state of the disk and of this process.
 */
export function selectVariants(
  { variants: selectors, otherBuilds }: Pick<ScenarioOptions, 'variants' | 'otherBuilds'>,
  all: readonly Variant[],
  round = 1,
): Variant[] {
  const isSelected = (variant: Variant, name: string): boolean =>
    selectors?.some(selector =>
      all.some(other => other.name === selector)
        ? selector === variant.name
        : partsOf(selector).every(part => partsOf(name).includes(part)),
    ) ?? true;
  return all.flatMap(variant => {
    const runs = inEachBuild(variant, otherBuilds, all);
    return (round % 2 === 0 ? runs.toReversed() : runs).filter(({ name }) =>
      isSelected(variant, name),
    );
  });
}

/** This build is also compared with each other one. A baseline is taken from the same build. */
function inEachBuild(
  variant: Variant,
  otherBuilds: ScenarioOptions['otherBuilds'],
  all: readonly Variant[],
): Variant[] {
  const { name, isSyncer, baselines = [], measure } = variant;
  if (!isSyncer) return [variant];
  const others = [...otherBuilds].map(
    ([buildName, build]): Variant => ({
      name: `${name}, ${buildName}`,
      baselines: baselines.map(baseline =>
        all.find(other => other.name === baseline)?.isSyncer
          ? `${baseline}, ${buildName}`
          : baseline,
      ),
      measure: (options, recordStep) => measure({ ...options, build }, recordStep),
    }),
  );
  return [{ ...variant, baselines: [...baselines, ...others.map(other => other.name)] }, ...others];
}

function partsOf(name: string): string[] {
  return name.split(/[,:] /);
}

/** Applies `--scale` to a size. */
export function scaled({ scale }: ScenarioOptions, size: number, min = 1_000): number {
  return Math.max(min, Math.round(size * scale));
}
