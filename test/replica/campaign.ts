import { parseArgs } from 'node:util';
import { quantile } from '../../bench/measure.ts';
import { KubernetesProgram } from '../drills/kubernetes-clients.ts';
import { binariesFor } from '../kit/binaries.ts';
import { runHostile } from './hostile-run.ts';
import { runFailover, runSwitchover } from './promotion-runs.ts';

/*
 * Long-running tests of replica mode: see "Campaigns" in docs/internals/replica-mode.md. Prints one line
 * for each promotion round and each run, and exits with code 1 if any of them failed.
 */

const { values } = parseArgs({
  options: {
    lines: { type: 'string', default: '3.5,3.6,3.7' },
    members: { type: 'string', default: '1,3' },
    moves: { type: 'string', default: '0' },
    runs: { type: 'string', default: '6' },
    operations: { type: 'string', default: '20000' },
    kills: { type: 'string', default: '20' },
    seed: { type: 'string', default: '1' },
  },
});
const lines = values.lines.split(',');
const sizes = values.members.split(',').map(Number);

/**
 * Picks the release and cluster size for a round: every minor version with the first size, then
 * with the next.
 */
async function setupFor(round: number) {
  const programs = await binariesFor(lines[round % lines.length] ?? '');
  return { programs, size: sizes[Math.floor(round / lines.length) % sizes.length] ?? 1 };
}

function print(record: object): void {
  process.stdout.write(`${JSON.stringify(record)}\n`);
}

async function runPromotions(count: number): Promise<void> {
  using kubernetes = await KubernetesProgram.build();
  const pauses: number[] = [];
  for (let round = 0; round < count; round += 1) {
    const { programs, size } = await setupFor(round);
    const planned = await runSwitchover(programs, size, kubernetes);
    const unplanned = await runFailover(programs, size);
    print({ version: programs.version, size, planned, unplanned });
    pauses.push(planned.pauseMs);
    const { lost, missed, twice, miscounted, wrongInKubernetes } = planned;
    const isCorrect = lost + missed + twice + miscounted + wrongInKubernetes === 0;
    if (!isCorrect || unplanned.next <= unplanned.known || !unplanned.isRefused)
      process.exitCode = 1;
  }
  print({
    moves: count,
    medianPauseMs: quantile(pauses, 0.5),
    longestPauseMs: quantile(pauses, 1),
  });
}

async function runFaultInjection(runs: number): Promise<void> {
  const [operations, kills] = [Number(values.operations), Number(values.kills)];
  for (let round = 0; round < runs; round += 1) {
    const { programs, size } = await setupFor(round);
    const seed = Number(values.seed) + round;
    const startedMs = Date.now();
    const onProgress = (requests: number): void => {
      process.stderr.write(`seed ${seed}: hashes match after ${requests} requests\n`);
    };
    const run = { programs, seed, operations, kills, size, sourceSize: size, onProgress };
    const result = await runHostile(run);
    const seconds = Math.round((Date.now() - startedMs) / 1_000);
    const differences = result.differences.slice(0, 50);
    print({ version: programs.version, seed, size, seconds, ...result, differences });
    if (differences.length > 0) process.exitCode = 1;
  }
}

if (Number(values.moves) > 0) await runPromotions(Number(values.moves));
await runFaultInjection(Number(values.runs));
