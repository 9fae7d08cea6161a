import type { storeRegression } from './regression.ts';
import { recentLines } from './report.ts';
import type { RunOptions, RunResult } from './run.ts';
import { shrink } from './shrink.ts';

/** The most runs to spend on shrinking. Each starts its own cluster. */
const SHRINKING_RUNS = 60;

export interface FailureTools {
  readonly run: (options: RunOptions) => Promise<RunResult>;
  readonly store: typeof storeRegression;
  readonly print: (line: string) => void;
}

/**
 * Prints the differences with their seed, and stores the run under testdata/oracle. Then searches
 * for a short list of requests that also shows a difference when sent sequentially, and stores that
 * too.
 */
export async function reportFailure(
  options: RunOptions,
  result: RunResult,
  tools: FailureTools,
): Promise<void> {
  const { print, store } = tools;
  const name = `seed-${options.seed}-${options.programs.version}`;
  print(`etcd ${options.programs.version}, seed ${options.seed}:`);
  for (const failure of result.failures) print(`DIFFERENCE ${failure}`);
  for (const line of recentLines(result)) print(line);
  if (result.last !== undefined) print(`stored: ${store({ name, ...result.last })}`);
  let shortest: RunResult | undefined;
  const found = await shrink(
    result.load.sent,
    async script => {
      const outcome = await runScript(options, script, tools);
      if (outcome !== undefined) shortest = outcome;
      return outcome !== undefined;
    },
    SHRINKING_RUNS,
  );
  if (found === undefined || shortest === undefined) {
    print('sent one by one, the same requests show no difference');
    return;
  }
  print(`${found.length} requests are enough:`);
  for (const line of recentLines(shortest)) print(line);
  for (const failure of shortest.failures) print(`DIFFERENCE ${failure}`);
  if (shortest.last !== undefined) {
    print(`stored: ${store({ name: `${name}-short`, ...shortest.last })}`);
  }
}

/**
 * Runs the requests sequentially, and returns undefined if they show no difference. An aborted run
 * counts as showing none: dropping requests can leave auth enabled without a root user, so that
 * nothing can be compared.
 */
async function runScript(
  options: RunOptions,
  script: NonNullable<RunOptions['script']>,
  { run, print }: FailureTools,
): Promise<RunResult | undefined> {
  const every = Math.max(1, script.length);
  try {
    const again = { ...options, members: 1, disturbed: false, script, operations: every, every };
    const outcome = await run(again);
    return outcome.failures.length > 0 ? outcome : undefined;
  } catch (error) {
    print(`a run of ${script.length} requests broke off: ${String(error).split('\n', 1)[0]}`);
    return undefined;
  }
}
