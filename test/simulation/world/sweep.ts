import { FAILURES, type Failure } from '../machine/network.ts';
import { Process } from './process.ts';
import type { Setup } from './setup.ts';
import { PAIRS, type PairName, SITUATIONS, type SituationName } from './situations.ts';
import { openStage } from './stage.ts';
import type { World } from './world.ts';

/** Calls that a process repeats, such as polls and heartbeats, are failed only this often. */
const REPETITIONS = 2;

const CHANGES = ['request', 'write', 'sync', 'rename', 'remove', 'commit'];

export interface Call {
  readonly name: string;
  readonly failures: readonly Failure[];
}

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
  calls: Call[],
): Promise<void> {
  const stage = await openStage(world);
  const { prepare, act } = SITUATIONS[situation];
  await prepare(stage);
  const counts = new Map<string, number>();
  world.network.failureOf = (host, name, target) => {
    if (!(host instanceof Process) || host.args[0] === 'status') return undefined;
    const call = { name: `${host.name}: ${name} ${target}`, failures: failuresOf(name, target) };
    const count = (counts.get(call.name) ?? 0) + 1;
    counts.set(call.name, count);
    if (count > REPETITIONS || calls.push(call) - 1 !== fault?.call) return undefined;
    world.network.failureOf = undefined;
    world.note(fault.failure, host, `of ${name} ${target}`);
    return fault.failure;
  };
  await act(stage);
  world.network.failureOf = undefined;
  await stage.operator.recover();
}

/** After a read, or a change to a temporary file, the other failures leave what they do at the next change. */
function failuresOf(name: string, target: string): readonly Failure[] {
  return CHANGES.includes(name) && !target.endsWith('.tmp') ? FAILURES : ['refusal'];
}
