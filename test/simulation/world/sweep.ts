import {
  type Call,
  eventsAt,
  type Fault,
  failuresAt,
  isOfArchive,
  isStep,
  nameOf,
  Repetitions,
} from './faults.ts';
import { withInjection } from './injection.ts';
import type { Setup } from './setup.ts';
import { SITUATIONS, type SituationName, SWEPT_PAIRS, type SweptPair } from './situations.ts';
import { openStage } from './stage.ts';
import type { World } from './world.ts';

/** A call at which the sweep can inject something. */
export interface Opening {
  readonly name: string;
  readonly faults: readonly Fault[];
}

export interface SweepCase {
  readonly pair: SweptPair;
  readonly situation: SituationName;
  /** Without it, the run only lists its openings. */
  readonly injection?: { readonly call: number; readonly fault: Fault } | undefined;
}

export function setupOf({ pair }: SweepCase): Setup {
  return SWEPT_PAIRS[pair];
}

/** Injects one fault in a situation, and lets the operator recover. Adds each call up to that one to `openings`. */
export async function sweep(
  world: World,
  sweepCase: SweepCase,
  openings: Opening[],
): Promise<void> {
  const { injection } = sweepCase;
  const { prepare, act } = SITUATIONS[sweepCase.situation];
  const stage = await openStage(world);
  await prepare(stage);
  const repetitions = new Repetitions();
  await withInjection(stage, act, call => {
    const faults = repetitions.exceeds(call) ? [] : faultsAt(call, sweepCase);
    if (faults.length === 0) return undefined;
    const index = openings.push({ name: nameOf(call), faults }) - 1;
    return index === injection?.call ? injection.fault : undefined;
  });
  await stage.recover();
}

function faultsAt(call: Call, { pair, situation }: SweepCase): Fault[] {
  const { mode, instances, archive }: Setup = SWEPT_PAIRS[pair];
  // The pairs without an archive cover the rest.
  if (archive) return archive.hasStandby && !isOfArchive(call) ? [] : [...failuresAt(call)];
  const events = eventsAt(call, mode === 'replica').filter(event =>
    SITUATIONS[situation].events.includes(event),
  );
  if (instances === 1 || isStep(call)) return [...failuresAt(call), ...events];
  // The pairs with one instance cover the rest, except for gateways and the active instance's lease.
  const isNew = call.process.endsWith(' gateway') || call.target.endsWith('/LeaseKeepAlive');
  return isNew ? [...failuresAt(call)] : [];
}
