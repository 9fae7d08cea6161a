import { type Build, Program } from '../test/kit/program.ts';
import { exitedChildrenCpuSeconds, median, nowMs } from './measure.ts';
import type { Figures } from './types.ts';

const RUNS = 3;

/** Returns the medians of a few runs of a short command. Throws unless each output matches `expected`. */
export async function timeCommand(
  build: Build,
  args: readonly string[],
  expected: RegExp,
  env: Readonly<Record<string, string>> = {},
): Promise<Figures> {
  const [whole, cpu]: [number[], number[]] = [[], []];
  for (let run = 0; run < RUNS; run += 1) {
    const [startedMs, before] = [nowMs(), exitedChildrenCpuSeconds()];
    await using program = new Program(args, env, build);
    await program.exited();
    whole.push((nowMs() - startedMs) / 1_000);
    cpu.push(exitedChildrenCpuSeconds() - before);
    if (!expected.test(program.stdout))
      throw new Error(`${args[0]} has failed:\n${program.stdout.slice(-2_000)}${program.stderr}`);
  }
  return { whole_s: median(whole), syncer_cpu_s: median(cpu) };
}
