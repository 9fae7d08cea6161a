import type { EtcdBinaries } from '../test/kit/binaries-types.ts';

/** The figures of one run, by name. A name ends with its unit (`_per_s`, `_ms`, `_s`, `_mb`). */
export type Figures = Readonly<Record<string, number>>;

/** One run of one variant in one round. */
export interface Sample {
  readonly variant: string;
  readonly round: number;
  readonly figures: Figures;
}

/** etcd-syncer from another checkout, or on another Node.js binary. */
export type Build = { readonly main: string } | { readonly node: string };

export interface ScenarioOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  /** Members per cluster. */
  readonly members: number;
  readonly rounds: number;
  /** 1 = the sizes in docs/performance.md. Smaller is faster and less precise. */
  readonly scale: number;
  /** Variants to run; undefined = all. */
  readonly variants: readonly string[] | undefined;
  /**
   * Other builds, by name, that alternate with this checkout's etcd-syncer (`catch-up`, `steady`).
   */
  readonly builds: ReadonlyMap<string, Build>;
  /** Pins each side to its own processor, to approximate separate hosts (`source-load`). */
  readonly apart: boolean;
  /** The directory for etcd-syncer's `--cpu-prof` files; undefined = no profiling. */
  readonly profileDir: string | undefined;
  /** Prints a progress message. */
  readonly progress: (text: string) => void;
  readonly record: (sample: Sample) => void;
}

export interface Scenario {
  readonly name: string;
  /** What is measured, in one sentence. */
  readonly what: string;
  /** The figure by which variants are compared, and the baseline variant. */
  readonly ratio?: { readonly figure: string; readonly of: string };
  readonly run: (options: ScenarioOptions) => Promise<void>;
}
