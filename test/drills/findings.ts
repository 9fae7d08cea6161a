import type { EtcdBinaries } from '../kit/binaries-types.ts';

/** The etcd releases that the drills use, and the size of each drill. */
export interface DrillOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  /** Number of SIGKILLs. */
  readonly kills: number;
  /** Number of cuts in each part of the power-loss drill. */
  readonly cuts: number;
  /** Number of SIGSTOPs (`freezes`) and SIGTERMs (`shutdowns`) of the active instance. */
  readonly freezes: number;
  readonly shutdowns: number;
  /** Number of leader changes at the source. */
  readonly changes: number;
  /** Length of the uninterrupted destination outage, in seconds. */
  readonly outage: number;
  /** Seconds from the loss of a site to the failover. */
  readonly deciding: number;
  /**
   * Number of windows in which the source's write rate is measured, both with and without
   * etcd-syncer.
   */
  readonly windows: number;
  /** Length of a window in seconds. */
  readonly window: number;
  /** Pins the two sides to separate CPUs during those windows, to approximate separate hosts. */
  readonly apart: boolean;
  /** How many times the learner is removed, and how many times it is made a voter. */
  readonly seats: number;
  /** Number of keys in a snapshot. */
  readonly keys: number;
  /** Number of leases in the leases drill, and its --lease-ttl-floor in seconds. */
  readonly leases: number;
  readonly floor: number;
  /** How many times each ratio is measured, or each switchover fault is injected. */
  readonly rounds: number;
  readonly switchovers: number;
  /** Number of damaged files of each kind. */
  readonly flips: number;
  readonly seed: number;
  /** The releases that the replica, lifecycle and power-loss drills use in turn, each on both sides. */
  readonly releases: readonly EtcdBinaries[];
  /** Number of requests in each run of replica-kills. */
  readonly requests: number;
  /** How long the soak runs, and the lifecycle drill starts new seeds; 0 = an hour, and `rounds` seeds. */
  readonly minutes: number;
  /** Number of episodes in a life. */
  readonly episodes: number;
  /** Conditions that override the seed's, and steps that replace its steps; '' = none. */
  readonly life: string;
  /** A regular expression for the names of the parts to run; '' = all. */
  readonly parts: string;
  /** Seconds after which the lifecycle and power-loss drills take a pair to be stuck. */
  readonly timeout: number;
}

/** The release whose turn it is in a round. */
export function releaseFor({ releases, source }: DrillOptions, round: number): EtcdBinaries {
  return releases[round % releases.length] ?? source;
}

/** One row of a drill's result: a measurement, or a check that passed or failed. */
export interface Finding {
  readonly what: string;
  readonly value: string;
  /** Undefined for a measurement, which neither passes nor fails. */
  readonly holds?: boolean;
}

/**
 * Collects the results of one drill. A failed check does not stop the drill, since the remaining
 * results are still useful.
 */
export class Findings {
  readonly rows: Finding[] = [];
  partsRun = 0;
  readonly #parts: RegExp | undefined;

  /** @param parts skips the parts whose name does not match */
  constructor(parts?: RegExp) {
    this.#parts = parts;
  }

  figure(what: string, value: string | number): void {
    this.rows.push({ what, value: String(value) });
  }

  /** @param shown the observed value, printed whether the check passes or fails */
  check(what: string, holds: boolean, shown: string | number): void {
    this.rows.push({ what, value: String(shown), holds });
  }

  /** Records a check that passes if the list is empty, and shows its first items otherwise. */
  none(what: string, found: readonly string[]): void {
    const shown = found.length === 0 ? 'none' : `${found.length}: ${found.slice(0, 5).join('; ')}`;
    this.rows.push({ what, value: shown, holds: found.length === 0 });
  }

  /**
   * Runs one part of a drill. If it throws, the part fails and the drill continues with the next
   * one.
   */
  async part(name: string, run: () => Promise<void>): Promise<void> {
    if (this.#parts?.test(name) === false) return;
    this.partsRun += 1;
    console.error(`  ${name}`);
    const before = this.rows.length;
    try {
      await run();
    } catch (error) {
      console.error(error);
      this.none(`${name}: aborted by an error`, [String(error)]);
    }
    for (const { what, value, holds } of this.rows.slice(before)) {
      console.error(`    ${what}: ${value}${holds === false ? ' FAILS' : ''}`);
    }
  }

  get passed(): boolean {
    return this.rows.every(({ holds }) => holds !== false);
  }
}

export interface Drill {
  readonly name: string;
  /** One-line description for --help. */
  readonly about: string;
  /** Returns the required tools that are not installed. */
  missingTools?(options: DrillOptions): string[];
  run(options: DrillOptions, findings: Findings): Promise<void>;
}

/** Formats the median, minimum and maximum of some measurements. */
export function spread(values: readonly number[], digits = 0): string {
  const [min, max] = [Math.min(...values), Math.max(...values)];
  return `median ${median(values).toFixed(digits)}, min ${min.toFixed(digits)}, max ${max.toFixed(digits)}`;
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}
