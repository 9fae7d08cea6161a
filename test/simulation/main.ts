import { parseArgs } from 'node:util';
import { Simulation } from './launch.ts';
import type { Operation } from './replica/plan.ts';
import type { ScenarioName } from './replica/scenarios.ts';

/* Runs many schedules: see README.md. Prints each failed seed, and exits with code 1 if any. */

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    runs: { type: 'string' },
    operation: { type: 'string' },
    scenario: { type: 'string' },
    trace: { type: 'boolean', default: false },
    coverage: { type: 'boolean', default: false },
  },
});
const [first, runs] = [
  Number(values.seed),
  Number(values.runs ?? (values.trace || values.scenario ? 1 : 10_000)),
];
const scenario = values.scenario as ScenarioName | undefined;
const operation = values.operation as Operation | undefined;
const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const totals = new Map<string, number>();
let failed = 0;

await using simulation = await Simulation.launch();
for (let seed = first; seed < first + runs; seed += 1) {
  const job = { seed, scenario, operation, isTraced: values.trace };
  const { failure, counts, trace } = await simulation.run(job);
  for (const [event, count] of counts) totals.set(event, (totals.get(event) ?? 0) + count);
  if (values.trace) print(trace.join('\n'));
  if (seed % 500 === 0) print(`reached seed ${seed}`);
  if (failure === undefined) continue;
  failed += 1;
  print(`seed ${seed}: ${failure}`);
}
if (values.coverage)
  for (const event of [...totals.keys()].sort()) print(`${totals.get(event)}\t${event}`);
const { user, system } = process.cpuUsage();
const cpuMs = Math.round((user + system) / 1_000 / runs);
print(`${runs} schedules, ${failed} failed, ${cpuMs} ms of CPU each`);
process.exitCode = failed === 0 ? 0 : 1;
