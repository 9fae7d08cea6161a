import type { Failure } from '../machine/network.ts';
import { Process } from './process.ts';
import type { Setup } from './setup.ts';
import { PAIRS, type PairName, SITUATIONS, type SituationName } from './situations.ts';
import { openStage } from './stage.ts';
import type { World } from './world.ts';

/** Calls that a process repeats, such as polls and heartbeats, are failed only this often. */
const REPETITIONS = 2;

export interface SweepCase {
  readonly pair: PairName;
  readonly situation: SituationName;
  /** Without it, the run only lists its calls. */
  readonly fault?: { readonly call: number; readonly failure: Failure } | undefined;
}

export function setupOf({ pair }: SweepCase): Setup {
  return PAIRS[pair];
}

/** Fails one call in a situation, and lets the operator recover. Adds each call up to that one to `calls`. */
export async function sweep(
  world: World,
  { situation, fault }: SweepCase,
  calls: string[],
): Promise<void> {
  const stage = await openStage(world);
  const { prepare, act } = SITUATIONS[situation];
  await prepare(stage);
  const counts = new Map<string, number>();
  world.network.failureOf = (host, name, target) => {
    if (!(host instanceof Process) || host.args[0] === 'status') return undefined;
    const call = `${host.name}: ${name} ${target}`;
    counts.set(call, (counts.get(call) ?? 0) + 1);
    if ((counts.get(call) ?? 0) > REPETITIONS || calls.push(call) - 1 !== fault?.call)
      return undefined;
    world.network.failureOf = undefined;
    world.note(fault.failure, host, `of ${name} ${target}`);
    return fault.failure;
  };
  await act(stage);
  world.network.failureOf = undefined;
  await stage.operator.recover();
}
