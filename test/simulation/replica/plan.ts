import type { Dice } from '../../oracle/dice.ts';
import type { Layout } from './world.ts';

/* What a random schedule consists of. The tables give each choice its weight. */

export const FAULTS = [
  [1, 'kill'],
  [1, 'power loss'],
  [1, 'stop'],
  [2, 'freeze'],
  [1, 'slow write'],
  [1, 'abort'],
  [2, 'member crash'],
  [2, 'isolation'],
  [1, 'partition'],
  [1, 'one-way cut'],
] as const;
export type Fault = (typeof FAULTS)[number][1];

export const OPERATIONS = [
  [10, 'switchover'],
  [2, 'aborted switchover'],
  [3, 'failover'],
  [1, 'aborted failback'],
  [1, 'failover during a switchover'],
  [2, 'resize'],
  [2, 'promotion during a resize'],
  [3, 'takeover'],
  [3, 'standby-only promotion'],
  [1, 'standby-only promotion during a switchover'],
  [3, 'release'],
  [1, 'release and overwrite of the standby'],
  [1, 'overwrite of the standby'],
] as const;
/** One of these may follow the others. */
export const UNDOS = [
  'rehearsal',
  'failover during a rehearsal',
  'undone failover',
  'sleeping instance',
] as const;
export type Operation = (typeof OPERATIONS)[number][1] | (typeof UNDOS)[number];

export const COPIES = ['restart from a stale copy', 'second process'] as const;
export type Copy = (typeof COPIES)[number];

const SIZES = [
  [8, 1],
  [2, 2],
  [7, 3],
  [1, 5],
] as const;
const MAX_FAULTS = 6;

const UNDO_WRITES = [
  ...['rehearsing', 'adopting', 'fencing', 'saving', 'announcing', 'seeding', 'completed'].map(
    step => `undo ${step}`,
  ),
  'an ended standby.json',
  'standby.json',
  'standby-promoted',
  'standby-saved',
  'a snapshot',
];

/** The durable writes, as instance.ts names them, under an operation that makes them. */
const WRITES: Readonly<Partial<Record<Operation, readonly string[]>>> = {
  switchover: [
    ...['adopting', 'fencing', 'claiming', 'promoting', 'completed'].map(
      step => `switchover ${step}`,
    ),
    'identity.json',
    'standby.json',
    'a log sync',
    'a deletion',
  ],
  'aborted switchover': ['switchover rolling-back', 'switchover rolled-back'],
  failover: [
    ...['adopting', 'fencing', 'saving', 'seeding', 'completed'].map(step => `failback ${step}`),
    'standby-promotion.json',
    'an ended standby.json',
    'standby-promoted',
    'standby-saved',
    'a snapshot',
  ],
  'aborted failback': ['failback rolling-back', 'failback rolled-back'],
  ...Object.fromEntries(UNDOS.map(operation => [operation, UNDO_WRITES])),
};

/** The points at which a process dies: around each write to its data directory. */
export function crashPointsOf(operation: Operation): readonly string[] {
  return (WRITES[operation] ?? []).flatMap(write => [`before ${write}`, `after ${write}`]);
}

/** After these, the instances that have no virtual member must be able to ask for one. */
export function needsShortForm(operation: Operation): boolean {
  return operation.includes('overwrite');
}

export interface Plan extends Layout {
  readonly operations: readonly Operation[];
  /** Replaces the operations by a switchover that a copy of the data directory disturbs. */
  readonly copy: Copy | undefined;
  readonly faults: readonly Fault[];
  readonly crashPoints: readonly string[];
  /** See `Network.faultRate`. */
  readonly faultRate: number;
  readonly isIdle: boolean;
}

/** Adds an operation that ends in an undo, and crashes in it. */
export function withUndo(dice: Dice, plan: Plan, operation: Operation): Plan {
  const points = dice.shuffled(crashPointsOf(operation)).slice(0, dice.roll(3));
  const operations = [...plan.operations.filter(name => name !== operation), operation];
  if (operation === 'sleeping instance')
    return { ...plan, operations, instances: 2, copy: undefined };
  return { ...plan, operations, crashPoints: [...plan.crashPoints, ...points] };
}

/** The plan is drawn before anything runs, so no change to `src/` alters it. */
export function drawPlan(dice: Dice): Plan {
  const draw = <T>(length: number, table: readonly (readonly [number, T])[]): T[] =>
    Array.from({ length }, () => dice.weighted(table));
  const instances = dice.pick([1, 2] as const);
  const operations = draw(dice.pick([1, 1, 1, 1, 1, 1, 1, 2, 2, 3]), OPERATIONS);
  const points = dice.shuffled(operations.flatMap(crashPointsOf));
  return {
    sourceSize: dice.weighted(SIZES),
    standbySize: dice.weighted(SIZES),
    instances,
    operations,
    copy: instances === 1 && dice.chance(0.2) ? dice.pick(COPIES) : undefined,
    faults: draw(dice.roll(MAX_FAULTS + 1), FAULTS),
    crashPoints: points.slice(0, dice.pick([0, 0, 1, 1, 2])),
    faultRate: dice.pick([0, 0, 0, 0, 0, 0, 0.003, 0.02]),
    isIdle: dice.chance(0.15),
    adopts: dice.chance(0.3) || operations.some(needsShortForm),
  };
}
