import { Dice } from '../../oracle/dice.ts';
import { type Action, isReplica, type Stage } from './action.ts';
import { DESTRUCTIVE_REHEARSAL } from './destructive-rehearsal.ts';
import { FAULTS, WAIT } from './faults.ts';
import { GATEWAY_FAULT } from './gateway.ts';
import {
  CONDITIONS,
  type Conditions,
  type Life,
  MIRROR_CONDITIONS,
  NEW_SETTINGS,
  ON_LOOPBACK,
  PLAIN_MIRROR,
  SITE_CONDITIONS,
  type Step,
} from './life.ts';
import { MIRROR_EVENTS } from './mirror-events.ts';
import { NETWORK_FAULTS } from './network-faults.ts';
import { OPERATIONS } from './operations.ts';
import { RECOVER } from './recover.ts';
import { recoverySteps } from './recovery.ts';
import { REHEARSALS } from './rehearsal.ts';
import { SLEEPING_INSTANCES } from './sleeper.ts';

/** Only the drill writes, so that it knows where its clients belong. */
const FOR_RECOVERY = {
  setup: 'adopted',
  busy: false,
  healthChecks: false,
  forwarding: false,
  scope: 'all',
  failback: 'in-place',
  dryRuns: false,
  smallLimits: false,
  gateway: false,
} as const;

/**
 * Turns a seed into a life. Each episode is an operation with faults before, during or after it,
 * and ends with `recover`. In mirror mode, it begins with up to three events.
 */
export function generateLife(
  seed: number,
  episodes: number,
  fixed: Partial<Conditions> = {},
): Life {
  const dice = new Dice(seed);
  const isOnSites = fixed.network === 'sites';
  const possibleFaults = isOnSites ? [...FAULTS, ...NETWORK_FAULTS] : FAULTS;
  if (fixed.mix === 'recovery') {
    const conditions = drawConditions(dice, { ...FOR_RECOVERY, ...fixed });
    return { conditions, steps: recoverySteps(dice, episodes, conditions) };
  }
  const conditions = drawConditions(dice, fixed);
  const events = isReplica(conditions) ? [] : MIRROR_EVENTS;
  const operations = [...OPERATIONS, ...REHEARSALS, DESTRUCTIVE_REHEARSAL, ...SLEEPING_INSTANCES];
  // A life that favors a few actions combines them in more ways than an even mix would.
  const weighted = [...operations, ...possibleFaults, ...events].map(
    row => [row.weight * dice.pick([1, 1, 4]), row] as const,
  );
  const steps: Step[] = [];
  let stage: Stage = 'replicating';

  const fits = ({ from = stage, appliesTo }: Action): boolean =>
    from === stage && appliesTo?.(conditions) !== false;
  const choose = (table: readonly Action[]): Action =>
    dice.weighted(weighted.filter(([, row]) => table.includes(row) && fits(row)));
  const add = ({ name, args = [] }: Action, phase?: string): void => {
    steps.push({ name, args: args.map(values => dice.pick(values)), ...(phase && { phase }) });
  };
  const addFaults = (count: number): void => {
    for (let i = 0; i < count; i += 1) {
      add(choose(possibleFaults));
      if (dice.chance(0.2)) add(WAIT);
    }
  };
  const addOperation = (operation: Action, isAfterFaults: boolean): void => {
    const { phases, responses = [], endings, to = stage } = operation;
    const phase = phases !== undefined && dice.chance(0.5) ? dice.pick(phases) : undefined;
    add(operation, phase);
    // A pair counts as promoted until a failback is certain to have succeeded.
    if (to === 'promoted' || (!isAfterFaults && phase === undefined)) stage = to;
    const isAnswered = phase !== undefined && responses.length > 0 && dice.chance(0.5);
    addFaults(dice.pick(isAnswered ? [0, 0, 1] : [phase === undefined ? 0 : 1, 1, 1, 2]));
    if (isAnswered)
      addOperation(dice.pick(operations.filter(({ name }) => responses.includes(name))), true);
    const endingName = endings && dice.pick(endings);
    const ending = operations.find(({ name }) => name === endingName);
    if (ending !== undefined) addOperation(ending, true);
  };

  for (let episode = 0; episode < episodes; episode += 1) {
    if (events.length > 0) for (let i = dice.roll(4); i > 0; i -= 1) add(choose(events));
    const rehearses = conditions.mix === 'rehearsals' && dice.chance(0.8);
    const faults = rehearses ? 0 : dice.pick([0, 0, 0, 1, 1, 2]);
    addFaults(faults);
    if (rehearses && fits(DESTRUCTIVE_REHEARSAL)) addOperation(DESTRUCTIVE_REHEARSAL, false);
    else if (faults === 0) addOperation(choose(operations), false);
    else if (dice.chance(0.7))
      addOperation(choose(operations.filter(row => !row.needsHealthyPair)), true);
    add(RECOVER);
  }
  return { conditions, steps: conditions.gateway ? withGatewayFaults(steps, seed) : steps };
}

/** It has dice of its own, so that a seed has the same other steps with and without a gateway. */
function withGatewayFaults(steps: readonly Step[], seed: number): Step[] {
  const dice = new Dice(seed);
  const { name, args = [] } = GATEWAY_FAULT;
  return steps.flatMap((step, i) => {
    const isInterrupting = steps[i - 1]?.phase !== undefined;
    if (isInterrupting || !dice.chance(0.15)) return step;
    return [{ name, args: args.map(values => dice.pick(values)) }, step];
  });
}

function drawConditions(dice: Dice, fixed: Partial<Conditions>): Conditions {
  const draw = (table: Readonly<Record<string, readonly unknown[]>>) =>
    Object.fromEntries(Object.entries(table).map(([name, values]) => [name, dice.pick(values)]));
  const drawn = draw({ ...CONDITIONS, ...(fixed.network === 'sites' && SITE_CONDITIONS) });
  const { source = 'raft', scope = 'all' } = fixed;
  const mode = fixed.mode ?? (source === 'raft' && scope === 'all' ? drawn.mode : 'mirror');
  // Mirror mode replicates users itself, so more of its lives have them.
  const mirror = mode === 'mirror' && draw({ ...MIRROR_CONDITIONS, auth: [false, true, true] });
  return {
    ...NEW_SETTINGS,
    ...ON_LOOPBACK,
    ...drawn,
    mode,
    ...PLAIN_MIRROR,
    ...mirror,
    ...fixed,
  } as Conditions;
}
