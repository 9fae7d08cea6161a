import { type ByteString, keyFields } from '../../base/model/bytes.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCount, formatCountOf } from '../../base/util/units.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import { describeLosses } from '../../history/kubernetes.ts';
import type { Intervals } from '../../history/selection.ts';
import { ACTIONS, type Action, isWrite, type KeyAction } from '../../history/undo/decide.ts';
import { describeCluster, type LiveCluster, sideOf } from '../pair/live-cluster.ts';
import type { Change } from '../terminal/change.ts';
import { quoteReadable } from '../terminal/readable.ts';
import { runnable } from '../terminal/runnable.ts';
import { describeUncertainty } from './input.ts';
import type { Origin } from './origin.ts';
import { type Coverage, describeOmissions, describeShortfalls } from './undo-coverage.ts';

/** What an undo does, wherever its plan comes from. */
interface Outcome {
  readonly origin: Origin;
  readonly cluster: LiveCluster;
  readonly actions: readonly KeyAction[];
  readonly isApplied: boolean;
  /** undefined if the plan cannot be carried out. */
  readonly applyCommand: string | undefined;
}

export interface UndoReport extends Coverage, Outcome {
  /** Of the keys that are, or would be, written. */
  readonly endedLeases: number;
  readonly withUnknownOwners: readonly KeyAction[];
  readonly possibleLocks: ReadonlySet<ByteString>;
}

const WORDING: Readonly<Record<Action, string>> = {
  restore: 'restored',
  revert: 'reverted',
  delete: 'deleted',
  undone: 'already as before',
  changed: 'changed since',
  'lease-ended': 'lease has ended',
  refused: 'refused',
  terminating: 'would be deleted again',
  unreadable: 'encrypted',
  leased: 'leased',
  lock: 'lock or leader key',
  'unused-key': 'the API server may not read it',
  'deleted-again': 'deleted again',
  expired: 'expired Event',
};

const OVERRIDES: Readonly<Partial<Record<Action, string>>> = {
  changed: 'To write the keys that have changed since, add --overwrite-changed.',
  'lease-ended': 'To write the keys whose lease has ended, add --ended-leases=5m or =detach.',
  leased:
    'Leased keys are left out, because their owners usually write them again. To put the saved ones back, add --ended-leases=5m or =detach.',
  lock: 'Locks and leader keys are left out, because one that its holder has released would never expire. To write one anyway, name it with --key.',
  'unused-key':
    'One object that an API server cannot read keeps it from listing that resource, and maybe from restarting. Only if every API server still knows those API versions, and its --encryption-provider-config has those keys, or `identity` for unencrypted objects, add --allow-unused-keys.',
  'deleted-again':
    "A controller has deleted objects that were written. Look for the reason in its log, or in the objects' events. If their owners are gone, select those too.",
  terminating:
    'Kubernetes would delete the skipped objects again. Select their owners too, wait until a terminating namespace is gone, or read an input that reaches back further, such as a backup.',
  unreadable:
    'The encrypted objects may be marked for deletion, and Kubernetes would then delete them again. Find the first write of their deletion with `history`, without --deletes, and pass its revision as --deletion-began. For an object without finalizers or a grace period, that is the delete itself.',
};

export function* planLines(report: UndoReport): Generator<string> {
  const { cluster, first, plan, backup, actions } = report;
  const blindSpot = blindSpotOf(report);
  const subject = backup
    ? `put back the keys of ${printable(backup.path)} (revision ${plan.endRevision})`
    : `undo ${describeRevisions(revisionsOf(report))} (timeline ${first.id})`;
  yield `Plan to ${subject} in ${describeCluster(cluster)}:`;
  for (const each of actions) if (each.action !== 'expired') yield describeKey(each);
  yield* describeUncertainty(plan.uncertain);
  if (blindSpot !== undefined && actions.some(({ action }) => action === 'restore'))
    yield `Warning: not all later writes are known (${printable(blindSpot)}). A key that was created and deleted again since then is restored too.`;
  for (const warning of warningsOf(report)) yield `Warning: ${warning}.`;
}

/** @param overtaken the keys that were planned, but could not be written, or were deleted again */
export function* resultLines(
  { actions, isApplied, applyCommand }: Outcome,
  overtaken: readonly KeyAction[],
  adviceOnChanged = OVERRIDES.changed,
): Generator<string> {
  const isLost = ({ action }: KeyAction): boolean => action === 'deleted-again';
  const [lost, unwritten] = [overtaken.filter(isLost), overtaken.filter(each => !isLost(each))];
  if (unwritten.length > 0) yield 'These keys were not written after all:';
  yield* unwritten.map(describeKey);
  if (lost.length > 0) yield 'These objects were written, but have not stayed:';
  for (const { planned, reason } of lost) yield `  ${quoteReadable(planned.key)} (${reason})`;
  const counts = countsOf(actions).filter(([, count]) => count > 0);
  const advice = { ...OVERRIDES, changed: adviceOnChanged };
  yield* counts.flatMap(([action]) => advice[action] ?? []);
  const parts = counts.map(([action, count]) => {
    if (action === 'deleted-again') return `${formatCount(count)} ${WORDING[action]}`;
    if (!isWrite(action)) return `${formatCount(count)} left alone (${WORDING[action]})`;
    return `${formatCount(count)} ${isApplied ? WORDING[action] : `to ${action}`}`;
  });
  yield parts.length > 0
    ? `${formatCountOf(actions.length, 'key')}: ${parts.join(', ')}.`
    : 'The selected writes left no key changed.';
  if (!isApplied && applyCommand !== undefined && counts.some(([action]) => isWrite(action)))
    yield `Nothing was written. To carry out this plan:\n  ${applyCommand}`;
  else if (!hasWritten(actions)) yield 'Nothing was written.';
}

export function undoFields(report: UndoReport): Change & Record<string, unknown> {
  const { first, plan, actions } = report;
  return {
    ...outcomeFields(report, describeShortfalls(report, actions)),
    timeline: first.id,
    revisions: revisionsOf(report),
    auth_changes: plan.authChanges,
    later_writes_unknown: blindSpotOf(report),
    uncertain: plan.uncertain,
    warnings: warningsOf(report),
  };
}

export function outcomeFields(
  { origin, cluster, actions, isApplied }: Outcome,
  shortfalls: readonly string[],
): Change & Record<string, unknown> {
  return {
    changed: isApplied && hasWritten(actions),
    applied: isApplied,
    complete: shortfalls.length === 0,
    input: origin,
    cluster_id: cluster.clusterId.toString(16),
    endpoints: ownEndpoints('source', cluster.context.config),
    counts: Object.fromEntries(countsOf(actions)),
    keys: actions.map(({ planned, action, reason, refusal }) => ({
      action,
      ...keyFields(planned.key),
      reason: reason ?? refusal?.message,
    })),
  };
}

function hasWritten(actions: readonly KeyAction[]): boolean {
  return actions.some(({ action }) => isWrite(action) || action === 'deleted-again');
}

function revisionsOf({ scope, plan, backup }: UndoReport): Intervals | undefined {
  return backup ? undefined : (scope.selection.revisions ?? plan.revisions);
}

/** Says why the plan may not know all later writes. */
function blindSpotOf({ plan, lag }: UndoReport): string | undefined {
  return plan.blindSpot ?? lag;
}

function warningsOf(report: UndoReport): string[] {
  const { cluster, plan, flags, endedLeases } = report;
  const isOldSource =
    cluster.primary === 'destination' && sideOf(cluster, cluster.clusterId) === 'source';
  const upstream = cluster.checkpoints.find(isActive)?.clusterId.toString(16);
  const leases = formatCountOf(endedLeases, 'ended lease');
  const warnings = [
    isOldSource && 'the standby has been promoted, so clients should no longer use this cluster',
    cluster.hasRehearsal &&
      runnable(
        'the standby is in a rehearsal, which this command does not end. For that, run `etcd-syncer rehearse --end`',
      ),
    upstream &&
      `this cluster is a standby of cluster ${upstream}. For keys that are replicated from there, undo the writes there instead`,
    ...describeOmissions(report),
    plan.authChanges > 0 &&
      `${formatCountOf(plan.authChanges, 'change')} to users and roles in this range will not be undone`,
    plan.outOfScope > 0 &&
      `${formatCountOf(plan.outOfScope, 'write')} concerned keys that were not replicated to this cluster, and will not be undone`,
    endedLeases > 0 &&
      flags.endedLeases !== undefined &&
      (flags.endedLeases === 'detach'
        ? `the keys of ${leases} will never expire`
        : `the keys of ${leases} will expire again, unless the owners renew them`),
    ...warnOfWrites(
      report.actions,
      report.possibleLocks,
      'the key has a lease, and its use is unknown. If it is a lock that has been released since, it stays taken until you delete it. To leave it out, add --exclude-prefix',
    ),
    ...kubernetesWarnings(report),
  ];
  return warnings.filter(each => typeof each === 'string');
}

function kubernetesWarnings(report: UndoReport): string[] {
  const { plan, actions } = report;
  const warn = (concerned: ReadonlySet<ByteString>, text: string): string[] =>
    warnOfWrites(actions, concerned, text);
  return [
    ...warn(
      plan.assumedUnmarked,
      'encryption hides whether the deletion began before the selected writes. If it did, Kubernetes deletes the object again',
    ),
    ...warn(
      plan.stale,
      'etcd has compacted the start of the deletion, so the last updates before it may be missing',
    ),
    ...warn(
      plan.orphaning,
      'the deletion has orphaned the dependents. Built-in controllers adopt theirs again. For any others, also undo the puts that removed their owner references',
    ),
    ...objectWarnings(actions, report),
  ];
}

/** Warns of the Kubernetes objects that may not stay, or that come back incomplete. */
export function objectWarnings(
  actions: readonly KeyAction[],
  { withUnknownOwners }: Pick<UndoReport, 'withUnknownOwners'>,
): string[] {
  return [
    ...warnOfWrites(
      actions,
      new Set(keysOf(withUnknownOwners)),
      'the owner is not part of this plan, and could not be checked. If it is gone, Kubernetes deletes the object again',
    ),
    ...describeLosses(
      keysOf(actions.filter(({ action, planned }) => action === 'restore' && planned.isKubernetes)),
    ),
  ];
}

function warnOfWrites(
  actions: readonly KeyAction[],
  concerned: ReadonlySet<ByteString>,
  text: string,
): string[] {
  const written = keysOf(actions.filter(({ action }) => isWrite(action)));
  const [key, ...others] = written.filter(each => concerned.has(each));
  const more = others.length === 0 ? '' : ` and ${formatCount(others.length)} more`;
  return key === undefined ? [] : [`${quoteReadable(key)}${more}: ${text}`];
}

function keysOf(actions: readonly KeyAction[]): ByteString[] {
  return actions.map(({ planned }) => planned.key);
}

function describeRevisions(revisions: Intervals | undefined): string {
  if (revisions === undefined) return 'nothing';
  const { from, to, parts = [revisions] } = revisions;
  const texts = parts.map(part => (part.from === part.to ? part.to : `${part.from} to ${part.to}`));
  return `${from === to ? 'revision' : 'revisions'} ${texts.join(', ')}`;
}

export function describeKey({ planned, action, overwrites, reason, refusal }: KeyAction): string {
  const key = quoteReadable(planned.key);
  if (isWrite(action)) return `  ${action.padEnd(7)} ${key}${overwrites ? ' (changed since)' : ''}`;
  const later = action === 'changed' && planned.laterRevision > 0;
  const cause = reason ?? (refusal && String(refusal.details.etcd));
  const detail = later
    ? `, in revision ${planned.laterRevision}`
    : cause && `: ${printable(cause)}`;
  return `  skip    ${key} (${WORDING[action]}${detail ?? ''})`;
}

function countsOf(actions: readonly KeyAction[]): (readonly [Action, number])[] {
  return ACTIONS.map(kind => [kind, actions.filter(({ action }) => action === kind).length]);
}
