import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import type { Build } from '../test/kit/program.ts';

/** The figures of one run, by name. A name ends with its unit (`_per_s`, `_ms`, `_s`, `_mb`). */
export type Figures = Readonly<Record<string, number>>;

/** One run of one variant in one round. */
export interface Sample {
  readonly variant: string;
  /** The variants with which this one is compared. */
  readonly baselines: readonly string[];
  readonly round: number;
  readonly figures: Figures;
}

export interface ScenarioOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  /** Members per cluster. */
  readonly members: number;
  readonly rounds: number;
  /** 1 = the sizes in docs/reference/performance.md. Smaller is faster and less precise. */
  readonly scale: number;
  /** Selects variants, as described for `--variant`; undefined = all. */
  readonly variants: readonly string[] | undefined;
  /** The build to run. `rounds` replaces it with each of `otherBuilds` in turn. */
  readonly build: Build;
  readonly otherBuilds: ReadonlyMap<string, Build>;
  /** Pins each side to its own processor, to approximate separate hosts (`source-load`). */
  readonly apart: boolean;
  /** Ends `life` after this step. */
  readonly lastStep?: string | undefined;
  /** Prints a progress message. */
  readonly progress: (text: string) => void;
  readonly record: (sample: Sample) => void;
}

export interface Scenario {
  readonly name: string;
  /** What is measured, in one sentence. */
  readonly what: string;
  /** The figures that are divided by those of a variant's baselines. */
  readonly compared: readonly string[];
  readonly run: (options: ScenarioOptions) => Promise<void>;
}
