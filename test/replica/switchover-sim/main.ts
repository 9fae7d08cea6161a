import { parseArgs } from 'node:util';
import { runSchedule } from './schedule.ts';

/*
 * Runs many schedules: see README.md. Prints each failed seed and then the coverage, and exits with
 * code 1 if any failed.
 */

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    runs: { type: 'string', default: '10000' },
    trace: { type: 'boolean', default: false },
  },
});
const [first, runs] = [Number(values.seed), Number(values.runs)];
const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const totals = new Map<string, number>();
let failed = 0;

for (let seed = first; seed < first + runs; seed += 1) {
  const { failure, counts, trace } = await runSchedule(seed);
  for (const [event, count] of counts) totals.set(event, (totals.get(event) ?? 0) + count);
  if (values.trace) print(trace.join('\n'));
  if (failure === undefined) continue;
  failed += 1;
  print(`seed ${seed}: ${failure}`);
}
if (!values.trace)
  for (const event of [...totals.keys()].sort()) print(`${totals.get(event)}\t${event}`);
print(`${runs} schedules, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
