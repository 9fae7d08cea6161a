import { inspect } from 'node:util';
import { parentPort } from 'node:worker_threads';
import { archiveSchedule } from './archive/schedule.ts';
import { installGlobals } from './edge/globals.ts';
import { currentHost, Exit } from './machine/scheduler.ts';
import { OPERATIONS, type Operation, UNDOS } from './replica/plan.ts';
import { SCENARIOS, type ScenarioName } from './replica/scenarios.ts';
import { randomSchedule as randomOperations } from './replica/schedule.ts';
import { World as ReplicaWorld } from './replica/world.ts';
import { inTurn, recovery, replicating } from './world/actions.ts';
import { REGRESSIONS, type RegressionName } from './world/regressions.ts';
import { randomSchedule } from './world/schedule.ts';
import { archiveSetup, type Mode, randomSetup } from './world/setup.ts';
import { openStage } from './world/stage.ts';
import { type Opening, type SweepCase, setupOf, sweep } from './world/sweep.ts';
import { World } from './world/world.ts';

/* The entry point of the thread that launch.ts starts. */

/** A random schedule of the whole program, unless a field asks for something else. */
export interface Job {
  readonly seed: number;
  readonly mode?: Mode | undefined;
  /** Asks for a random schedule with an archive. */
  readonly hasArchive?: boolean | undefined;
  readonly sweep?: SweepCase | undefined;
  readonly regression?: RegressionName | undefined;
  /** A script for the replica's protocol. The seed still decides its timing. */
  readonly scenario?: ScenarioName | undefined;
  /** A random schedule for the replica's protocol. */
  readonly operation?: Operation | 'any' | undefined;
  readonly isTraced?: boolean;
}

export interface Result {
  /** The violated invariant; undefined if there was none. */
  readonly failure: string | undefined;
  /** Where it was violated, if the job was traced. */
  readonly stack?: string | undefined;
  /** How often each event has occurred. */
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
  /** The calls at which the sweep can inject a fault. */
  readonly calls: readonly Opening[];
}

export type Reply = Result | { readonly usage: string };

/** There are hundreds of regressions. */
const MAX_SUGGESTIONS = 20;

const NAMES = {
  regression: Object.keys(REGRESSIONS),
  scenario: Object.keys(SCENARIOS),
  operation: ['any', ...OPERATIONS.map(([, name]) => name), ...UNDOS],
};

async function answer(job: Job): Promise<Reply> {
  for (const [option, names] of Object.entries(NAMES)) {
    const name = job[option as keyof typeof NAMES];
    if (name === undefined || names.includes(name)) continue;
    const similar = names.filter(each => each.includes(name));
    const listed = (similar.length > 0 ? similar : names).slice(0, MAX_SUGGESTIONS);
    return { usage: `no ${option} is named "${name}". Some names are:\n  ${listed.join('\n  ')}` };
  }
  return await run(job);
}

async function run(job: Job): Promise<Result> {
  // Most errors are refused connections and missing files, whose stacks are expensive.
  Error.stackTraceLimit = job.isTraced ? 12 : 0;
  const calls: Opening[] = [];
  const { world, play } = job.scenario || job.operation ? ofProtocol(job) : ofProgram(job, calls);
  const { counts, trace } = world;
  try {
    await play();
    return { failure: undefined, counts, trace, calls };
  } catch (error) {
    if (job.isTraced) trace.push(...world.describe(), inspect(error));
    const failure = error instanceof Error ? error.message : String(error);
    return { failure, stack: job.isTraced ? inspect(error) : undefined, counts, trace, calls };
  }
}

function ofProgram(job: Job, calls: Opening[]) {
  const { seed, mode, sweep: sweepCase, isTraced = false } = job;
  const regression = job.regression === undefined ? undefined : REGRESSIONS[job.regression];
  const [draw, schedule] = job.hasArchive
    ? [archiveSetup, archiveSchedule]
    : [randomSetup, randomSchedule];
  const setup = regression?.setup ?? (sweepCase ? setupOf(sweepCase) : draw(seed, mode));
  const world = new World(seed, setup, isTraced);
  const script = async (): Promise<void> => {
    if (regression) await inTurn(replicating, regression.script, recovery)(await openStage(world));
    else await (sweepCase ? sweep(world, sweepCase, calls) : schedule(world));
  };
  return { world, play: () => world.run(script) };
}

function ofProtocol({ seed, scenario, operation, isTraced = false }: Job) {
  const world = new ReplicaWorld(seed, isTraced);
  const script = scenario
    ? SCENARIOS[scenario]
    : () => randomOperations(world, operation === 'any' ? undefined : operation);
  return { world, play: () => world.run(script) };
}

installGlobals();
process.on('unhandledRejection', cause => {
  if (cause instanceof Exit) return;
  const { network, name } = currentHost();
  network.scheduler.stop(new Error(`unhandled rejection at ${name}: ${cause}`, { cause }));
});
parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await answer(job)));
