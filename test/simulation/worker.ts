import { inspect } from 'node:util';
import { parentPort } from 'node:worker_threads';
import { installGlobals } from './edge/globals.ts';
import { currentHost, Exit } from './machine/scheduler.ts';
import type { Operation } from './replica/plan.ts';
import { SCENARIOS, type ScenarioName } from './replica/scenarios.ts';
import { randomSchedule } from './replica/schedule.ts';
import { World } from './replica/world.ts';

/* The entry point of the thread that launch.ts starts. */

export interface Job {
  readonly seed: number;
  /** A script to run instead of a random schedule. The seed still decides its timing. */
  readonly scenario?: ScenarioName | undefined;
  /** Replaces the operations of a random schedule. */
  readonly operation?: Operation | undefined;
  readonly isTraced?: boolean;
}

export interface Result {
  /** The violated invariant; undefined if there was none. */
  readonly failure: string | undefined;
  /** How often each event has occurred. */
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
}

async function run({ seed, scenario, operation, isTraced = false }: Job): Promise<Result> {
  // Most errors are refused connections and missing files, whose stacks are expensive.
  Error.stackTraceLimit = isTraced ? 12 : 0;
  const world = new World(seed, isTraced);
  const { counts, trace } = world;
  try {
    const script =
      scenario === undefined ? () => randomSchedule(world, operation) : SCENARIOS[scenario];
    if (!script) throw new Error(`the scenarios are: ${Object.keys(SCENARIOS).join(', ')}`);
    await world.run(script);
    return { failure: undefined, counts, trace };
  } catch (error) {
    if (isTraced) trace.push(...world.describe(), inspect(error));
    return { failure: error instanceof Error ? error.message : String(error), counts, trace };
  }
}

installGlobals();
process.on('unhandledRejection', cause => {
  if (cause instanceof Exit) return;
  const { network, name } = currentHost();
  network.scheduler.stop(new Error(`unhandled rejection at ${name}: ${cause}`, { cause }));
});
parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await run(job)));
