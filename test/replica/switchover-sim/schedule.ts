import { LogMap } from '../../../src/replica/core/log-map.ts';
import { nextLeadership } from '../../../src/replica/core/terms.ts';
import { type Directory, newestFirst } from './directory.ts';
import { type FaultKind, Faults } from './faults.ts';
import type { ModelProcess } from './process.ts';
import { RaftLog } from './raft-log.ts';
import { World } from './world.ts';

const SIZES = [1, 2, 3, 3, 3, 5];
const KINDS: readonly (readonly [number, FaultKind])[] = [
  [1, 'none'],
  [2, 'crashes'],
  [5, 'network'],
  [4, 'stale copies'],
  [8, 'two processes'],
];
const SWITCHOVERS = 3;
const FAULT_PHASE_MS = 12_000;
const RECOVERY_MS = 40_000;

export interface ScheduleResult {
  /** The violated invariant; undefined if there was none. */
  readonly failure: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
}

/** Runs several switchovers under faults, then requires a recovery. The seed decides everything. */
export async function runSchedule(seed: number): Promise<ScheduleResult> {
  const world = new World(seed);
  const { counts, trace } = world;
  try {
    await run(world, seed);
    return { failure: undefined, counts, trace };
  } catch (error) {
    for (const { name, term, log, leading, membership, writes } of world.members) {
      const { voters, learners } = membership;
      const state = { term, last: log.last, commit: log.commit, writes, leads: !!leading };
      trace.push(`${name}: ${JSON.stringify(state)}, voters ${voters}, learners ${learners}`);
    }
    return { failure: String(error), counts, trace };
  }
}

async function run(world: World, seed: number): Promise<void> {
  const { dice, network } = world;
  const kind = dice.weighted(KINDS);
  world.count(`schedule with faults: ${kind}`);
  const faults = new Faults(world, kind, seed);
  faults.start(setUp(world));
  const countOf = (event: string): number => world.counts.get(event) ?? 0;
  let isActive = true;
  const write = (): void => {
    // Bursts leave entries in flight when the fence arrives.
    const isBusy = faults.running.some(({ switchover }) => switchover?.step === 'fencing');
    if (dice.chance(isBusy ? 0.6 : 0.06)) world.write(dice.pick(world.members));
  };
  const begin = (): void => {
    if (countOf('wrote adopting') < SWITCHOVERS) for (const each of faults.running) each.begin();
  };
  network.every(10, undefined, () => isActive, write);
  network.every(150, undefined, () => isActive, begin);
  const isDone = (): boolean =>
    countOf('wrote adopting') >= SWITCHOVERS &&
    faults.running.length > 0 &&
    faults.running.every(({ switchover }) => switchover === undefined);
  await network.run(FAULT_PHASE_MS, isDone);
  if (kind === 'none' && countOf('wrote completed') < SWITCHOVERS)
    throw new Error('a switchover without faults did not complete');
  isActive = false;
  faults.stop();
  await recover(world, faults);
  world.counts.set('writes', world.invariants.history.length);
}

/** Starts a source and its seeded standby, and returns the data directory. */
function setUp(world: World): Directory {
  const { dice } = world;
  const [sourceSize, standbySize] = [dice.pick(SIZES), dice.pick(SIZES)];
  const source = { index: 5, term: 2 };
  const standby = { index: 6 + dice.roll(5), term: nextLeadership(0, 0) + 1 };
  const virtual = Array.from({ length: standbySize + 1 }, () => world.newId());
  world.populate(world.cluster(0), sourceSize, source, [], [world.newId()]);
  world.populate(world.cluster(1), standbySize, standby, virtual, []);
  world.count(`source of ${sourceSize}`);
  dice.pick(world.cluster(0).members).hup(false);
  const record = { term: standby.term, places: LogMap.afterSnapshot(standby, source.index).record };
  const current = { record, log: new RaftLog(source) };
  return { count: 0, pending: undefined, current, next: undefined };
}

/**
 * With one data directory, its process must recover without help. Copies that have each made
 * progress have no single newest one, so they are tried in turn, the most advanced first.
 */
async function recover(world: World, faults: Faults): Promise<void> {
  const { directories } = faults;
  for (const [attempt, directory] of directories.toSorted(newestFirst).entries()) {
    const kept = directories.length === 1 ? faults.running[0] : undefined;
    for (const process of faults.running) if (process !== kept) process.crash('stop');
    if (await becomesHealthy(world, () => faults.running[0] ?? faults.start(directory))) {
      world.count(attempt === 0 ? 'recovered by the newest directory' : 'recovered by another');
      return;
    }
  }
  const steps = directories.map(({ pending }) => pending?.progress.step ?? 'idle').join(', ');
  throw new Error(`no recovery after the faults had stopped; the directories are: ${steps}`);
}

/** True once memberships are restored, and a write at each side has reached every member. */
async function becomesHealthy(world: World, running: () => ModelProcess): Promise<boolean> {
  const { invariants, network, dice } = world;
  let probes: number[] = [];
  let probedMs = -Infinity;
  return await network.run(RECOVERY_MS, () => {
    const { directory } = running();
    const source = world.cluster(directory.count).members;
    const standby = world.cluster(directory.count + 1).members;
    const isRestored =
      directory.pending === undefined &&
      source.every(({ membership }) => membership.voters.length === source.length) &&
      standby.every(({ membership }) => membership.voters.length === 2 * standby.length + 1) &&
      standby.every(({ membership }) => membership.learners.length === 0);
    if (!isRestored) return false;
    const areWritten = probes.length > 0 && probes.every(probe => invariants.isWritten(probe));
    if (areWritten)
      return world.members.every(({ writes }) => writes === invariants.history.length);
    if (network.now - probedMs >= 1_000) {
      probes = [source, standby].map(members => world.write(dice.pick(members)));
      probedMs = network.now;
    }
    return false;
  });
}
