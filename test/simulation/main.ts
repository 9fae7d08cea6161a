import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type NamedJob, runsOf, seeds, sweepCases } from './jobs.ts';
import { Simulation, UsageError } from './launch.ts';
import { kindOf } from './summary.ts';
import type { Job } from './worker.ts';
import { MODES } from './world/setup.ts';

const HELP = `Usage: npm run simulate -- [OPTION]...

Runs random schedules, unless an option asks for something else. Prints each failure with the options
that replay it, and exits with 1 if there is one. See test/simulation/README.md.

  --seed N           the first seed (default: 1)
  --runs N           how many seeds (default: 1000, or 1 with --seed, a script or a trace)
  --mode MODE        only ${MODES.join(' or ')} mode
  --archive          random schedules with an archive; --mode gives each a standby
  --regression NAME  run a script
  --sweep            inject each fault at each call
  --case NAME        only this part of the sweep: PAIR[/SITUATION[/CALL[/FAULT]]], where
                     each part may be a list with commas, or *
  --stride N         only one in N cases of the sweep, which the seed chooses
  --operation NAME   random schedules for the replica's protocol, with this operation or "any"
  --scenario NAME    run a script for the replica's protocol
  --checkout DIR     take src/ from there
  --trace            print every event, command and log line
  --coverage         print how often each event has occurred
  --help             print this text`;

const OPTIONS = {
  seed: { type: 'string' },
  runs: { type: 'string' },
  mode: { type: 'string' },
  archive: { type: 'boolean', default: false },
  sweep: { type: 'boolean', default: false },
  case: { type: 'string' },
  stride: { type: 'string', default: '1' },
  checkout: { type: 'string' },
  operation: { type: 'string' },
  regression: { type: 'string' },
  scenario: { type: 'string' },
  trace: { type: 'boolean', default: false },
  coverage: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const;

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;

type Options = ReturnType<typeof parseOptions>;

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

function parseOptions() {
  try {
    return parseArgs({ options: OPTIONS }).values;
  } catch (cause) {
    throw new UsageError((cause as Error).message, { cause });
  }
}

function count(option: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new UsageError(`--${option} must be a positive integer`);
  return Number(text);
}

function jobsOf(
  options: Options,
  simulation: Simulation,
): Iterable<NamedJob> | AsyncIterable<NamedJob> {
  const mode = MODES.find(each => each === options.mode);
  if (mode !== options.mode) throw new UsageError(`--mode must be ${MODES.join(' or ')}`);
  const seed = count('seed', options.seed ?? '1');
  const stride = count('stride', options.stride);
  if (options.sweep) return sweepCases(simulation, { seed, mode, only: options.case, stride });
  if (options.case !== undefined || stride > 1)
    throw new UsageError('--case and --stride need --sweep');
  // The worker has the scripts, so it checks these names.
  const { regression, scenario, operation } = options as Omit<Job, 'seed' | 'mode' | 'sweep'>;
  const job = { seed, mode, hasArchive: options.archive, regression, scenario, operation };
  return seeds(job, count('runs', runsOf(options)));
}

/** Returns true if every job has passed. */
async function simulate(options: Options): Promise<boolean> {
  const { checkout, trace: isTraced } = options;
  if (checkout !== undefined && !existsSync(join(checkout, 'src/cli/main.ts')))
    throw new UsageError(`${checkout} is not a checkout of etcd-syncer`);
  await using simulation = await Simulation.launch(checkout);
  const totals = new Map<string, number>();
  /** The options that replay each failure, by its kind. */
  const failures = new Map<string, string[]>();
  let done = 0;
  for await (const job of jobsOf(options, simulation)) {
    const { failure, counts, trace } = await simulation.run({ ...job, isTraced });
    for (const [event, times] of counts) totals.set(event, (totals.get(event) ?? 0) + times);
    if (isTraced) print(trace.join('\n'));
    done += 1;
    if (done % 500 === 0) print(`reached ${job.name}`);
    if (failure === undefined) continue;
    print(`${job.name}: ${failure}`);
    const kind = kindOf(failure);
    // A summary takes a second run, and one fault may fail hundreds of cases.
    if (!(isTraced || failures.has(kind)))
      for (const line of await simulation.summarize(job)) print(`    ${line}`);
    failures.set(kind, [...(failures.get(kind) ?? []), job.name]);
  }
  if (done === 0) throw new UsageError('these options select no case of the sweep');
  if (options.coverage)
    for (const event of [...totals.keys()].sort()) print(`${totals.get(event)}\t${event}`);
  if (done > 1)
    for (const [kind, names] of failures) print(`${names.length} failed as ${names[0]}: ${kind}`);
  const failed = [...failures.values()].flat().length;
  print(`${done} runs, ${failed} failed, ${costOf(done, totals.get('simulated seconds') ?? 0)}`);
  return failed === 0;
}

function costOf(runs: number, simulatedSeconds: number): string {
  const { user, system } = process.cpuUsage();
  const cpuSeconds = (user + system) / 1e6;
  const each = Math.round((1_000 * cpuSeconds) / runs);
  const speed = Math.round(simulatedSeconds / cpuSeconds);
  return `${each} ms of CPU each, ${speed} simulated seconds per second of CPU`;
}

try {
  const options = parseOptions();
  if (options.help) print(HELP);
  else if (!(await simulate(options))) process.exitCode = EXIT_FAILED;
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\nSee: npm run simulate -- --help\n`);
  process.exitCode = EXIT_USAGE;
}
