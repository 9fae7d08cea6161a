import { Dice } from '../../oracle/dice.ts';
import type { Action, Stage } from './action.ts';
import { FAULTS, WAIT } from './faults.ts';
import { CONDITIONS, type Conditions, type Life, type Step } from './life.ts';
import { OPERATIONS } from './operations.ts';
import { RECOVER } from './recover.ts';

/**
 * Turns a seed into a life. Each episode is an operation with faults before, during or after it,
 * and ends with `recover`.
 */
export function generateLife(
  seed: number,
  episodes: number,
  fixed: Partial<Conditions> = {},
): Life {
  const dice = new Dice(seed);
  const drawn = Object.entries(CONDITIONS).map(([name, values]) => [
    name,
    dice.pick<unknown>(values),
  ]);
  const conditions: Conditions = { ...Object.fromEntries(drawn), ...fixed };
  const steps: Step[] = [];
  let stage: Stage = 'replicating';

  const choose = (table: readonly Action[]): Action => {
    const rows = table.filter(
      ({ from = stage, appliesTo }) => from === stage && appliesTo?.(conditions) !== false,
    );
    return dice.weighted(rows.map(row => [row.weight, row]));
  };
  const add = ({ name, args = [] }: Action, phase?: string): void => {
    steps.push({ name, args: args.map(values => dice.pick(values)), ...(phase && { phase }) });
  };
  const addFaults = (count: number): void => {
    for (let i = 0; i < count; i += 1) {
      add(choose(FAULTS));
      if (dice.chance(0.3)) add(WAIT);
    }
  };
  const addOperation = (operation: Action, isAfterFaults: boolean): void => {
    const { phases, responses = [], to = stage } = operation;
    const phase = phases !== undefined && dice.chance(0.5) ? dice.pick(phases) : undefined;
    add(operation, phase);
    // A pair counts as promoted until a failback is certain to have succeeded.
    if (to === 'promoted' || (!isAfterFaults && phase === undefined)) stage = to;
    const isAnswered = phase !== undefined && responses.length > 0 && dice.chance(0.5);
    addFaults(dice.roll(2) + (phase === undefined || isAnswered ? 0 : 1));
    if (isAnswered)
      addOperation(dice.pick(OPERATIONS.filter(({ name }) => responses.includes(name))), true);
  };

  for (let episode = 0; episode < episodes; episode += 1) {
    const faults = dice.pick([0, 0, 0, 1, 1, 2]);
    addFaults(faults);
    if (faults === 0 || dice.chance(0.7)) addOperation(choose(OPERATIONS), faults > 0);
    add(RECOVER);
  }
  return { conditions, steps };
}
