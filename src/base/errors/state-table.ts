import { type CommandForm, FAIL_OVER, STANDBY_AS_IT_IS, STANDBY_ONLY } from '../model/commands.ts';
import type { ErrorCode } from './error-codes.ts';
import { SyncerError } from './errors.ts';

/* The form of each mode's table of states against commands. docs/reference/generated/states.md is made from them. */

/** What the command does, if its own checks of the clusters pass, or else its refusal. */
export type Cell = string | Refusal;

export interface Refusal {
  readonly code: ErrorCode;
  /** These two default to the row's. */
  readonly reason?: string | undefined;
  readonly instead?: readonly CommandForm[] | undefined;
}

/** A state of the pair has a cell for every command of its mode. A condition has only those that it affects. */
export type Row<Form extends CommandForm = never> = {
  /** Describes the state. A refusal may replace the words in braces by names. */
  readonly reason: string;
  /** The commands that a refusal suggests. */
  readonly instead?: readonly CommandForm[];
  /** Better names for those commands in this state. */
  readonly names?: Names;
} & { readonly [F in Form]: Cell } & { readonly [F in CommandForm]?: Cell };

/** The states in which each step of an operation can be found, or be interrupted. */
export type StepRows<Step extends string, Name extends string> = Readonly<
  Record<Step, readonly [Name, ...Name[]]>
>;

type Names = Readonly<Record<string, string | undefined>>;

export function refuse(code: ErrorCode, reason?: string, instead?: CommandForm[]): Refusal {
  return { code, reason, instead };
}

export const promotions = (cell: Cell) =>
  ({ promote: cell, [FAIL_OVER]: cell, rehearse: cell }) as const;

export const standbyOnly = (cell: Cell) =>
  ({ [STANDBY_ONLY]: cell, [STANDBY_AS_IT_IS]: cell }) as const;

/** `rehearse --end` shares the cells of `promote --undo`, but cannot take back a real promotion. */
export const END_REHEARSAL = { 'promote --undo': 'rehearse --end' } as const;

/** The forms of `promote` act alike in both modes during a rehearsal. */
export const IN_REHEARSAL = {
  reason: 'a rehearsal is in progress',
  instead: ['promote --undo', FAIL_OVER],
  names: END_REHEARSAL,
  promote: refuse('PROMOTE_UNDER_WAY'),
  [FAIL_OVER]: "fails over without the test's writes",
  rehearse: refuse('PROMOTE_UNDER_WAY'),
  'promote --undo': 'ends it',
  'rehearse --confirm-cleanup': refuse(
    'PROMOTE_UNDER_WAY',
    'the standby is still open to the test',
    ['promote --undo'],
  ),
  [STANDBY_ONLY]: refuse(
    'PROMOTE_INCONSISTENT',
    "the standby holds a rehearsal's writes, and lacks the primary's since it began. Promote with etcd-syncer's data directory instead, or add --accept-incomplete",
    [STANDBY_AS_IT_IS],
  ),
  [STANDBY_AS_IT_IS]:
    "promotes it with the test's writes, but refuses with `PROMOTE_STANDBY_SERVED` if it finds a running service that can fail over",
} satisfies Row;

export const WHILE_PROMOTING = {
  reason: 'a promotion is running, so wait until it has opened the standby',
  'promote --undo': refuse('PROMOTE_UNDER_WAY'),
} satisfies Row;

export function alternativesTo(refusal: Refusal, row: Row): readonly CommandForm[] {
  return refusal.instead ?? row.instead ?? [];
}

/**
 * Returns undefined unless the row refuses the command. The advice quotes the cells that it suggests.
 *
 * @param names replace words in braces, and suggested commands that need more flags
 */
export function refusalIn(row: Row, form: CommandForm, names: Names = {}): SyncerError | undefined {
  const cell = row[form];
  if (typeof cell !== 'object') return undefined;
  const { code, reason = row.reason } = cell;
  const text = reason.replace(/{(.+?)}/g, (_, words: string) => names[words] ?? words);
  const advice = alternativesTo(cell, row).map(
    each => `\`etcd-syncer ${names[each] ?? row.names?.[each] ?? each}\` ${row[each]}`,
  );
  return new SyncerError(code, advice.length === 0 ? text : `${text}: ${advice.join('; ')}`);
}

/** Throws if the row refuses the command. */
export function admitIn(row: Row, form: CommandForm, names?: Names): void {
  const refusal = refusalIn(row, form, names);
  if (refusal !== undefined) throw refusal;
}
