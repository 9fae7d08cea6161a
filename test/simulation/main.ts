import { parseArgs } from 'node:util';
import { seeds, sweepCases } from './jobs.ts';
import { Simulation } from './launch.ts';
import type { Job } from './worker.ts';
import { MODES } from './world/setup.ts';

/* See README.md. Prints the options that replay each failure, and exits with code 1 if there is one. */

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    runs: { type: 'string' },
    mode: { type: 'string' },
    sweep: { type: 'boolean', default: false },
    case: { type: 'string' },
    stride: { type: 'string', default: '1' },
    checkout: { type: 'string' },
    operation: { type: 'string' },
    regression: { type: 'string' },
    scenario: { type: 'string' },
    trace: { type: 'boolean', default: false },
    coverage: { type: 'boolean', default: false },
  },
});
const print = (line: string): boolean => process.stdout.write(`${line}\n`);

function count(option: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${option} must be a positive integer`);
  return Number(text);
}

const mode = MODES.find(each => each === values.mode);
if (mode !== values.mode) throw new Error(`--mode must be ${MODES.join(' or ')}`);
const seed = count('seed', values.seed);
const runs = count(
  'runs',
  values.runs ?? (values.trace || values.scenario || values.regression ? '1' : '1000'),
);
const { regression, scenario, operation } = values as Pick<
  Job,
  'regression' | 'scenario' | 'operation'
>;

await using simulation = await Simulation.launch(values.checkout);
const jobs = values.sweep
  ? sweepCases(simulation, {
      seed,
      mode,
      only: values.case,
      stride: count('stride', values.stride),
    })
  : seeds({ seed, mode, regression, scenario, operation }, runs);
const totals = new Map<string, number>();
let [done, failed] = [0, 0];
for await (const job of jobs) {
  const { failure, counts, trace } = await simulation.run({ ...job, isTraced: values.trace });
  for (const [event, times] of counts) totals.set(event, (totals.get(event) ?? 0) + times);
  if (values.trace) print(trace.join('\n'));
  done += 1;
  if (done % 500 === 0) print(`reached ${job.name}`);
  if (failure === undefined) continue;
  failed += 1;
  print(`${job.name}: ${failure}`);
}
if (values.coverage)
  for (const event of [...totals.keys()].sort()) print(`${totals.get(event)}\t${event}`);
if (done === 0) throw new Error('no case has that name');
const { user, system } = process.cpuUsage();
const cpuSeconds = (user + system) / 1e6;
const speed = Math.round((totals.get('simulated seconds') ?? 0) / cpuSeconds);
const each = `${Math.round((1_000 * cpuSeconds) / done)} ms of CPU each`;
print(`${done} runs, ${failed} failed, ${each}, ${speed} simulated seconds per second of CPU`);
process.exitCode = failed === 0 ? 0 : 1;
