import { printable } from '../base/util/printable.ts';
import { formatCount, formatCountOf } from '../base/util/units.ts';
import { quote } from '../etcd/wire/describe.ts';
import type { Interval } from '../history/selection.ts';
import type { UndoPlan } from '../history/undo/plan.ts';
import { ACTIONS, type Action, isWrite, type KeyAction } from '../history/undo/undo.ts';
import { describeUncertainty } from './history-input.ts';
import { keyFields } from './history-report.ts';

export interface UndoReport {
  readonly clusterId: bigint;
  readonly timeline: number;
  readonly revisions: Interval;
  readonly plan: UndoPlan;
  readonly actions: readonly KeyAction[];
  readonly isApplied: boolean;
}

const WORDING: Readonly<Record<Action, string>> = {
  restore: 'restored',
  revert: 'reverted',
  delete: 'deleted',
  undone: 'already as before',
  changed: 'changed since',
  'lease-ended': 'lease has ended',
};

export function* planLines(report: UndoReport): Generator<string> {
  const { clusterId, timeline, revisions, plan, actions } = report;
  const { from, to } = revisions;
  const range = from === to ? `revision ${from}` : `revisions ${from} to ${to}`;
  yield `Plan to undo ${range} (timeline ${timeline}) in cluster ${clusterId.toString(16)}:`;
  for (const each of actions) yield describeKey(each);
  yield* describeUncertainty(plan.uncertain);
  if (plan.blindSpot !== undefined)
    yield `Warning: not all later writes are known (${printable(plan.blindSpot)}). A key that was created and deleted again since then is restored too.`;
  if (plan.authChanges > 0)
    yield `Warning: ${formatCountOf(plan.authChanges, 'change')} to users and roles in this range will not be undone.`;
}

/** @param overtaken the keys that changed between the plan and their write */
export function* resultLines(
  { actions, isApplied }: UndoReport,
  overtaken: readonly KeyAction[],
): Generator<string> {
  if (overtaken.length > 0) yield 'These keys changed while the undo was running:';
  for (const each of overtaken) yield describeKey(each);
  const counts = countsOf(actions).filter(([, count]) => count > 0);
  const parts = counts.map(([action, count]) => {
    if (!isWrite(action)) return `${formatCount(count)} left alone (${WORDING[action]})`;
    return `${formatCount(count)} ${isApplied ? WORDING[action] : `to ${action}`}`;
  });
  yield parts.length > 0
    ? `${formatCountOf(actions.length, 'key')}: ${parts.join(', ')}.`
    : 'These revisions left none of the selected keys changed.';
  if (!isApplied && counts.some(([action]) => isWrite(action)))
    yield 'Nothing was written. Add --apply to carry out this plan.';
}

export function undoJson(report: UndoReport): string {
  const { clusterId, timeline, revisions, plan, actions, isApplied } = report;
  return JSON.stringify({
    applied: isApplied,
    cluster_id: clusterId.toString(16),
    timeline,
    revisions,
    counts: Object.fromEntries(countsOf(actions)),
    auth_changes: plan.authChanges,
    later_writes_unknown: plan.blindSpot,
    uncertain: plan.uncertain,
    keys: actions.map(({ planned, action }) => ({ action, ...keyFields(planned.key) })),
  });
}

function describeKey({ planned: { key }, action }: KeyAction): string {
  return isWrite(action)
    ? `  ${action.padEnd(7)} ${quote(key)}`
    : `  skip    ${quote(key)} (${WORDING[action]})`;
}

function countsOf(actions: readonly KeyAction[]): (readonly [Action, number])[] {
  return ACTIONS.map(kind => [kind, actions.filter(({ action }) => action === kind).length]);
}
