import { writeFileSync } from 'node:fs';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { MemberDied, type RunOptions, type RunResult } from './run.ts';
import { Tally } from './tally.ts';

/** A campaign's totals for one release. */
interface Totals {
  runs: number;
  operations: number;
  entries: number;
  comparisons: number;
  rows: number;
  walEntries: number;
  restarts: number;
  moves: number;
  /** Entries whose effect cannot be determined from the log alone, counted at one member. */
  ambiguous: number;
  differences: number;
  /** Runs in which etcd itself crashed. They count towards no other total. */
  died: number;
  seconds: number;
  /** The outcomes of entries, by kind of request. */
  readonly outcomes: Tally;
}

export interface CampaignOptions {
  readonly releases: readonly EtcdBinaries[];
  /** Total number of requests. */
  readonly operations: number;
  readonly perRun: number;
  readonly seed: number;
  readonly run: (options: RunOptions) => Promise<RunResult>;
  /** File to which the totals are written after each run, or '' for none. */
  readonly json: string;
}

/**
 * Clusters of one and three members, with and without restarts and leader transfers. Odd seeds use
 * JWT tokens.
 */
const SHAPES = [
  { members: 1, disturbed: false },
  { members: 3, disturbed: true },
  { members: 1, disturbed: true },
  { members: 3, disturbed: false },
] as const;

const COMPARISONS_PER_RUN = 4;

/**
 * Performs many runs, each with its own seed and cluster, cycling through all releases and cluster
 * shapes. Returns the number of differences.
 */
export async function runCampaign(options: CampaignOptions): Promise<number> {
  const { releases, operations, perRun, seed, run, json } = options;
  const sums = new Map(releases.map(({ version }) => [version, newTotals()]));
  let [done, differences] = [0, 0];
  for (let number = 0; done < operations; number += 1) {
    const programs = releases[number % releases.length];
    const shape = SHAPES[Math.floor(number / releases.length) % SHAPES.length];
    if (programs === undefined || shape === undefined) throw new Error('nothing to run');
    const started = performance.now();
    const sum = sums.get(programs.version) ?? newTotals();
    const every = Math.ceil(perRun / COMPARISONS_PER_RUN);
    const result = await unlessEtcdCrashes(() =>
      run({ programs, operations: perRun, seed: seed + number, every, ...shape }),
    );
    if (result === undefined) {
      sum.died += 1;
      continue;
    }
    const seconds = (performance.now() - started) / 1_000;
    add(sum, result, seconds);
    done += result.load.answers.total();
    differences += result.failures.length;
    console.log(
      `${done} of ${operations}: etcd ${programs.version}, seed ${seed + number}, ${shape.members} member(s)` +
        `${shape.disturbed ? ', disturbed' : ''}: ${seconds.toFixed(0)} s, ${result.failures.length} differences`,
    );
    if (json !== '') writeFileSync(json, asJson(sums, seed));
  }
  console.log(`\n${table(sums)}`);
  return differences;
}

/** Returns undefined, and prints the error, if an etcd member crashed. */
async function unlessEtcdCrashes(run: () => Promise<RunResult>): Promise<RunResult | undefined> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof MemberDied)) throw error;
    console.log(error.message);
    return undefined;
  }
}

function newTotals(): Totals {
  return {
    runs: 0,
    operations: 0,
    entries: 0,
    comparisons: 0,
    rows: 0,
    walEntries: 0,
    restarts: 0,
    moves: 0,
    ambiguous: 0,
    differences: 0,
    died: 0,
    seconds: 0,
    outcomes: new Tally(),
  };
}

function add(sum: Totals, result: RunResult, seconds: number): void {
  sum.runs += 1;
  sum.operations += result.load.answers.total();
  sum.entries += result.entries.length;
  sum.comparisons += result.comparisons;
  sum.rows += result.rows;
  sum.walEntries += result.walEntries;
  sum.restarts += result.restarts;
  sum.moves += result.moves;
  sum.ambiguous += result.models[0]?.ambiguous ?? 0;
  sum.differences += result.failures.length;
  sum.seconds += seconds;
  for (const { outcomes } of result.models.slice(0, 1)) sum.outcomes.merge(outcomes);
}

const FIGURES = [
  'runs',
  'operations',
  'entries',
  'comparisons',
  'rows',
  'walEntries',
  'restarts',
  'moves',
  'ambiguous',
  'differences',
  'died',
] as const;

/** One column per release: the totals, then the entries of each kind as applied/refused/none. */
function table(sums: ReadonlyMap<string, Totals>): string {
  const all = [...sums.values()];
  const kinds = new Set(all.flatMap(({ outcomes }) => outcomes.kinds));
  const rows = [
    ['', ...sums.keys(), 'all'],
    ...FIGURES.map(name => {
      const counts = all.map(sum => sum[name]);
      return [name, ...counts.map(String), String(counts.reduce((a, b) => a + b, 0))];
    }),
    ...[...kinds]
      .filter(kind => !kind.endsWith(': refused'))
      .sort()
      .map(kind => [
        kind,
        ...all.map(({ outcomes }) =>
          ['applied', 'refused', 'none'].map(what => outcomes.count(kind, what)).join('/'),
        ),
        String(all.reduce((sum, { outcomes }) => sum + outcomes.total(kind), 0)),
      ]),
  ];
  const widths = rows[0]?.map((_, i) => Math.max(...rows.map(row => row[i]?.length ?? 0))) ?? [];
  return rows
    .map(row =>
      row
        .map((cell, i) => (i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0)))
        .join('  '),
    )
    .join('\n');
}

function asJson(sums: ReadonlyMap<string, Totals>, seed: number): string {
  const releases = [...sums].map(([version, { outcomes, ...figures }]) => ({
    version,
    ...figures,
    outcomes: Object.fromEntries(
      outcomes.kinds.map(kind => [kind, Object.fromEntries(outcomes.of(kind))]),
    ),
  }));
  return `${JSON.stringify({ seed, releases }, null, 2)}\n`;
}
