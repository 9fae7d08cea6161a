import { inspect } from 'node:util';
import { parentPort } from 'node:worker_threads';
import { installGlobals } from './edge/globals.ts';
import { currentHost, Exit } from './machine/scheduler.ts';
import type { Operation } from './replica/plan.ts';
import { SCENARIOS, type ScenarioName } from './replica/scenarios.ts';
import { randomSchedule as randomOperations } from './replica/schedule.ts';
import { World as ReplicaWorld } from './replica/world.ts';
import { randomSchedule } from './world/schedule.ts';
import type { Mode } from './world/setup.ts';
import { type Call, type SweepCase, setupOf, sweep } from './world/sweep.ts';
import { World } from './world/world.ts';

/* The entry point of the thread that launch.ts starts. */

/** A random schedule of the whole program, unless a field asks for something else. */
export interface Job {
  readonly seed: number;
  readonly mode?: Mode | undefined;
  readonly sweep?: SweepCase | undefined;
  /** A script for the replica's protocol. The seed still decides its timing. */
  readonly scenario?: ScenarioName | undefined;
  /** A random schedule for the replica's protocol. */
  readonly operation?: Operation | 'any' | undefined;
  readonly isTraced?: boolean;
}

export interface Result {
  /** The violated invariant; undefined if there was none. */
  readonly failure: string | undefined;
  /** How often each event has occurred. */
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
  /** The calls that the sweep can fail. */
  readonly calls: readonly Call[];
}

async function run(job: Job): Promise<Result> {
  // Most errors are refused connections and missing files, whose stacks are expensive.
  Error.stackTraceLimit = job.isTraced ? 12 : 0;
  const calls: Call[] = [];
  const { world, play } = job.scenario || job.operation ? ofProtocol(job) : ofProgram(job, calls);
  const { counts, trace } = world;
  try {
    await play();
    return { failure: undefined, counts, trace, calls };
  } catch (error) {
    if (job.isTraced) trace.push(...world.describe(), inspect(error));
    const failure = error instanceof Error ? error.message : String(error);
    return { failure, counts, trace, calls };
  }
}

function ofProgram({ seed, mode, sweep: sweepCase, isTraced = false }: Job, calls: Call[]) {
  const world = new World(seed, sweepCase ? setupOf(sweepCase) : mode && { mode }, isTraced);
  const script = () => (sweepCase ? sweep(world, sweepCase, calls) : randomSchedule(world));
  return { world, play: () => world.run(script) };
}

function ofProtocol({ seed, scenario, operation, isTraced = false }: Job) {
  const world = new ReplicaWorld(seed, isTraced);
  const script = scenario
    ? SCENARIOS[scenario]
    : () => randomOperations(world, operation === 'any' ? undefined : operation);
  const unknown = new Error(`the scenarios are: ${Object.keys(SCENARIOS).join(', ')}`);
  return { world, play: () => (script ? world.run(script) : Promise.reject(unknown)) };
}

installGlobals();
process.on('unhandledRejection', cause => {
  if (cause instanceof Exit) return;
  const { network, name } = currentHost();
  network.scheduler.stop(new Error(`unhandled rejection at ${name}: ${cause}`, { cause }));
});
parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await run(job)));
