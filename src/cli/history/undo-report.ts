import { printable } from '../../base/util/printable.ts';
import { formatCount, formatCountOf } from '../../base/util/units.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import { describeLosses } from '../../history/kubernetes.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { ALWAYS, type Intervals, includes, type Selection } from '../../history/selection.ts';
import { ACTIONS, type Action, isWrite, type Overrides } from '../../history/undo/decide.ts';
import type { RevertPlan } from '../../history/undo/plan.ts';
import type { Scope } from '../../history/undo/scope.ts';
import { compactedBetween } from '../../history/undo/span.ts';
import type { KeyAction } from '../../history/undo/undo.ts';
import { describeCluster, type LiveCluster, sideOf } from '../../pair/live-cluster.ts';
import { quoteReadable, readableJson } from '../terminal/readable.ts';
import { runnable } from '../terminal/runnable.ts';
import { describeUncertainty, type HistoryInput } from './input.ts';
import { describeUnsearched, keyFields } from './report.ts';
import { formatRevisions } from './selection.ts';

export interface UndoReport {
  readonly cluster: LiveCluster;
  readonly timeline: Timeline;
  readonly selection: Selection;
  readonly plan: RevertPlan;
  /** Why the plan may not know all later writes. */
  readonly blindSpot: string | undefined;
  /** The parts of the selection that the plan leaves out. */
  readonly omissions: readonly string[];
  readonly actions: readonly KeyAction[];
  /** Of the keys that are, or would be, written. */
  readonly endedLeases: number;
  readonly overrides: Overrides;
  readonly isApplied: boolean;
  readonly applyCommand: string;
}

const WORDING: Readonly<Record<Action, string>> = {
  restore: 'restored',
  revert: 'reverted',
  delete: 'deleted',
  undone: 'already as before',
  changed: 'changed since',
  'lease-ended': 'lease has ended',
  refused: 'refused',
};

const OVERRIDES: Readonly<Partial<Record<Action, string>>> = {
  changed: 'To write the keys that have changed since, add --overwrite-changed.',
  'lease-ended': 'To write the keys whose lease has ended, add --ended-leases=5m or =detach.',
};

export function* planLines(report: UndoReport): Generator<string> {
  const { cluster, timeline, selection, plan, blindSpot, actions } = report;
  const range = describeRevisions(selection.revisions ?? plan.revisions);
  yield `Plan to undo ${range} (timeline ${timeline.id}) in ${describeCluster(cluster)}:`;
  for (const each of actions) yield describeKey(each);
  yield* describeUncertainty(plan.uncertain);
  if (blindSpot !== undefined && actions.some(({ action }) => action === 'restore'))
    yield `Warning: not all later writes are known (${printable(blindSpot)}). A key that was created and deleted again since then is restored too.`;
  for (const warning of warningsOf(report)) yield `Warning: ${warning}.`;
}

/** @param overtaken the keys that were planned, but could not be written */
export function* resultLines(
  { actions, isApplied, applyCommand }: UndoReport,
  overtaken: readonly KeyAction[],
): Generator<string> {
  if (overtaken.length > 0) yield 'These keys were not written after all:';
  for (const each of overtaken) yield describeKey(each);
  const counts = countsOf(actions).filter(([, count]) => count > 0);
  for (const [action] of counts) yield* OVERRIDES[action] === undefined ? [] : [OVERRIDES[action]];
  const parts = counts.map(([action, count]) => {
    if (!isWrite(action)) return `${formatCount(count)} left alone (${WORDING[action]})`;
    return `${formatCount(count)} ${isApplied ? WORDING[action] : `to ${action}`}`;
  });
  yield parts.length > 0
    ? `${formatCountOf(actions.length, 'key')}: ${parts.join(', ')}.`
    : 'The selected writes left no key changed.';
  if (!isApplied && counts.some(([action]) => isWrite(action)))
    yield `Nothing was written. To carry out this plan:\n  ${applyCommand}`;
}

export function undoJson(report: UndoReport): string {
  const { cluster, timeline, selection, plan, blindSpot, actions, isApplied } = report;
  return readableJson({
    applied: isApplied,
    cluster_id: cluster.clusterId.toString(16),
    endpoints: ownEndpoints('source', cluster.context.config),
    timeline: timeline.id,
    revisions: selection.revisions ?? plan.revisions,
    counts: Object.fromEntries(countsOf(actions)),
    auth_changes: plan.authChanges,
    later_writes_unknown: blindSpot,
    uncertain: plan.uncertain,
    warnings: warningsOf(report),
    keys: actions.map(({ planned, action, refusal }) => ({
      action,
      ...keyFields(planned.key),
      reason: refusal?.message,
    })),
  });
}

/** @param lag says that the cluster has later writes than the input */
export function describeOmissions(
  { timelines, isPartial }: HistoryInput,
  given: Selection,
  { selection, omitted }: Scope,
  lag: string | undefined,
): string[] {
  if (selection.isDeletion) {
    const gaps = compactedBetween(timelines).filter(({ to }) =>
      includes(selection.revisions ?? ALWAYS, to),
    );
    return [
      ...gaps.map(
        ({ from, to }) =>
          `etcd has compacted revisions ${from} to ${to}. The objects that were deleted in them come back as they were in revision ${from - 1}, if they existed then`,
      ),
      ...(omitted
        ? [
            `this plan has only the namespace's deletion. For the other selected writes, repeat the command, but with --revisions=${formatRevisions(omitted)}`,
          ]
        : []),
    ];
  }
  const isOpen = [given.revisions, given.times].every(each => (each ?? ALWAYS).to === ALWAYS.to);
  const later = `${lag}, so later writes were not searched: list them with \`etcd-syncer history --from-cluster\`, and undo them with --revisions`;
  return [
    ...(isPartial
      ? [
          'the input does not cover all of the selection, so this plan has the writes that `history` lists',
        ]
      : []),
    ...describeUnsearched(timelines, given, selection.times?.from),
    ...(lag && (isOpen || isPartial) ? [runnable(later)] : []),
  ];
}

function warningsOf(report: UndoReport): string[] {
  const { cluster, omissions, plan, actions, endedLeases, overrides } = report;
  const isOldSource =
    cluster.primary === 'destination' && sideOf(cluster, cluster.clusterId) === 'source';
  const upstream = cluster.checkpoints.find(isActive)?.clusterId.toString(16);
  const restored = actions.filter(({ action }) => action === 'restore');
  const leases = formatCountOf(endedLeases, 'ended lease');
  const warnings = [
    isOldSource && 'the standby has been promoted, so clients should no longer use this cluster',
    upstream &&
      `this cluster is a standby of cluster ${upstream}. For keys that are replicated from there, undo the writes there instead`,
    ...omissions,
    plan.authChanges > 0 &&
      `${formatCountOf(plan.authChanges, 'change')} to users and roles in this range will not be undone`,
    plan.outOfScope > 0 &&
      `${formatCountOf(plan.outOfScope, 'write')} concerned keys that were not replicated to this cluster, and will not be undone`,
    endedLeases > 0 &&
      overrides.endedLeases !== undefined &&
      (overrides.endedLeases === 'detach'
        ? `the keys of ${leases} will never expire`
        : `the keys of ${leases} will expire again, unless the owners renew them`),
    ...describeLosses(restored.map(({ planned }) => planned.key)),
  ];
  return warnings.filter(each => typeof each === 'string');
}

function describeRevisions(revisions: Intervals | undefined): string {
  if (revisions === undefined) return 'nothing';
  const { from, to, parts = [revisions] } = revisions;
  const texts = parts.map(part => (part.from === part.to ? part.to : `${part.from} to ${part.to}`));
  return `${from === to ? 'revision' : 'revisions'} ${texts.join(', ')}`;
}

function describeKey({ planned, action, overwrites, refusal }: KeyAction): string {
  const key = quoteReadable(planned.key);
  if (isWrite(action)) return `  ${action.padEnd(7)} ${key}${overwrites ? ' (changed since)' : ''}`;
  const later = action === 'changed' && planned.laterRevision > 0;
  const detail = later
    ? `, in revision ${planned.laterRevision}`
    : refusal && `: ${printable(String(refusal.details.etcd))}`;
  return `  skip    ${key} (${WORDING[action]}${detail ?? ''})`;
}

function countsOf(actions: readonly KeyAction[]): (readonly [Action, number])[] {
  return ACTIONS.map(kind => [kind, actions.filter(({ action }) => action === kind).length]);
}
