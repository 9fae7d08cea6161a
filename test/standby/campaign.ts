import { parseArgs } from 'node:util';
import { KubernetesProgram } from '../drills/kubernetes-clients.ts';
import { binariesFor } from '../kit/binaries.ts';
import { type HostileResult, runHostile } from './hostile-run.ts';
import { movePlanned, moveUnplanned } from './moves.ts';

/*
 * npx tsx test/standby/campaign.ts [--lines 3.5,3.6,3.7] [--minutes 10] [--operations 20000] [--seed 1] [--moves 0]
 *
 * Runs of test/standby/hostile-run.ts one after the other, each with a pair and a seed of its own, single members and three in turn, until the time is
 * over. Prints a line for each, and ends with exit code 1 at the first difference. Before them so many moves of each kind of test/standby/moves.ts,
 * which need Go.
 */

const { values } = parseArgs({
  options: {
    lines: { type: 'string', default: '3.5,3.6,3.7' },
    minutes: { type: 'string', default: '10' },
    operations: { type: 'string', default: '20000' },
    seed: { type: 'string', default: '1' },
    moves: { type: 'string', default: '0' },
  },
});

const [operations, first] = [Number(values.operations), Number(values.seed)];
const untilMs = Date.now() + Number(values.minutes) * 60_000;
const lines = values.lines.split(',');
const totals = new Map<string, HostileResult & { readonly runs: number }>();

if (Number(values.moves) > 0) {
  using kubernetes = await KubernetesProgram.build();
  for (let i = 0; i < Number(values.moves); i += 1) {
    const programs = await binariesFor(lines[i % lines.length] ?? '');
    const size = i % 2 === 0 ? 1 : 3;
    const planned = await movePlanned(programs, size, kubernetes);
    const unplanned = await moveUnplanned(programs, size);
    const facts = { version: programs.version, size, planned, unplanned };
    process.stdout.write(`${JSON.stringify(facts)}\n`);
    const { lost, missed, twice, miscounted, wrongInKubernetes } = planned;
    const isRight = lost + missed + twice + miscounted + wrongInKubernetes === 0;
    if (!isRight || unplanned.next <= unplanned.known || !unplanned.isRefused) process.exitCode = 1;
  }
}

for (let i = 0; Date.now() < untilMs; i += 1) {
  const programs = await binariesFor(lines[i % lines.length] ?? '');
  const seed = first + i;
  const isLarge = Math.floor(i / lines.length) % 2 === 1;
  const [size, sourceSize] = isLarge ? [3, 3] : [1, 1];
  const startedMs = Date.now();
  const kills = Math.ceil(operations / 1_000);
  const result = await runHostile({ programs, seed, operations, kills, size, sourceSize });
  const seconds = Math.round((Date.now() - startedMs) / 1_000);
  const { requests, killed, compared, rows } = result;
  const facts = {
    version: programs.version,
    seed,
    size,
    seconds,
    requests,
    killed,
    compared,
    rows,
  };
  process.stdout.write(`${JSON.stringify({ ...facts, differences: result.differences.length })}\n`);
  if (result.differences.length > 0) {
    process.stdout.write(`${result.differences.slice(0, 50).join('\n')}\n`);
    process.exitCode = 1;
    break;
  }
  const before = totals.get(programs.version);
  totals.set(programs.version, {
    runs: (before?.runs ?? 0) + 1,
    requests: requests + (before?.requests ?? 0),
    compared: compared + (before?.compared ?? 0),
    rows: rows + (before?.rows ?? 0),
    killed: [0, 1, 2].map(n => (killed[n] ?? 0) + (before?.killed[n] ?? 0)) as [
      number,
      number,
      number,
    ],
    differences: [],
  });
}
for (const [version, total] of totals) {
  process.stdout.write(`${version}: ${JSON.stringify(total)}\n`);
}
