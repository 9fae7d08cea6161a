import type { Conditions, Step } from './life.ts';
import type { World } from './world.ts';

export type Stage = 'replicating' | 'promoted';

export const ROLES = ['primary', 'standby'] as const;
/** A member's position in its site, modulo the site's size. */
export const POSITIONS = ['0', '1', '2'] as const;

/**
 * A row in the table of operations or of faults. The outcome of an interrupted operation depends on
 * timing, so `isPossible` has the last word. That also makes any part of a life a valid life.
 */
export interface Action {
  readonly name: string;
  /** How often the generator picks it, relative to the other rows of its table. */
  readonly weight: number;
  /** The possible values of each argument. */
  readonly args?: readonly (readonly string[])[];
  /** The phases at which later steps can interrupt it. */
  readonly phases?: readonly string[];
  /** The operations with which an operator may respond while it is running. */
  readonly responses?: readonly string[];
  /** The operations of which one follows it, after any faults. */
  readonly endings?: readonly string[];
  /** The stage in which the generator picks it (default: any), and the stage that it leads to. */
  readonly from?: Stage;
  readonly to?: Stage;
  /** It can make the standby the primary, although it does not lead to `promoted`. */
  readonly movesRecord?: true;
  /** It is skipped after a fault, or during another operation. */
  readonly needsHealthyPair?: true;
  appliesTo?(conditions: Conditions): boolean;
  /** If false, the step is skipped. */
  isPossible?(world: World, step: Step): boolean;
  run(world: World, step: Step): Promise<void>;
}

export function isReplica({ mode }: Conditions): boolean {
  return mode === 'replica';
}

/** Whether the pair replicates only a prefix of clusters that have other tenants. */
export function isShared({ scope }: Conditions): boolean {
  return scope !== 'all';
}

export function isAdopted(conditions: Conditions): boolean {
  return isReplica(conditions) && conditions.setup === 'adopted';
}
