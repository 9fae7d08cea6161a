import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { ALWAYS, overlaps, type Selection } from '../../history/selection.ts';
import { type Action, isSkip, isWrite, type KeyAction } from '../../history/undo/decide.ts';
import { compactedBetween, infersDeletesIn, requireOneRun } from '../../history/undo/span.ts';
import { isOriginOf } from '../pair/live-cluster.ts';
import { formerNamesOf } from '../pair/undo-mapping.ts';
import { quoteReadable } from '../terminal/readable.ts';
import { runnable } from '../terminal/runnable.ts';
import { hasStopped } from './input.ts';
import { describeUnsearched } from './report.ts';
import { choosesWrites, formatRevisions } from './selection.ts';
import type { Split } from './undo-failover.ts';
import type { Planned, UndoInput } from './undo-input.ts';

/* Compares what an undo does with what the operator has selected. */

export interface Coverage
  extends Planned,
    Pick<UndoInput, 'flags' | 'timelines' | 'isPartial' | 'cluster' | 'context'> {
  /** Says that the cluster has later writes than the input. */
  readonly lag: string | undefined;
  readonly split: Split | undefined;
}

/** Returns a warning for each part of the selection that the plan leaves out, or has to infer. */
export function describeOmissions(coverage: Coverage): string[] {
  const { timelines, scope, backup, isPartial } = coverage;
  if (backup !== undefined) {
    const keys = formatCountOf(backup.deletedBefore, 'selected key');
    const text = `the backup shows ${keys} as deleted before it was taken. To restore such keys too, add --deletes`;
    return backup.deletedBefore > 0 ? [text] : [];
  }
  const { selection, omitted, isDeletion } = scope;
  const inferred = compactedBetween(timelines)
    .filter(range => infersDeletesIn(selection, range))
    .map(
      ({ from, to }) =>
        `etcd has compacted revisions ${from} to ${to}. The keys that were deleted in them come back as they were in revision ${from - 1}, if they existed then`,
    );
  const reason = isDeletion
    ? "this plan has only the namespace's deletion"
    : 'this plan leaves out the writes whose time is unknown';
  return [
    isPartial &&
      !isDeletion &&
      'the input does not cover all of the selection, so this plan has the writes that `history` lists',
    ...unsearchedOf(coverage),
    ...describeSplit(coverage.split),
    ...inferred,
    omitted &&
      `${reason}. For the other selected writes, repeat the command, but with --revisions=${formatRevisions(omitted)}`,
  ].filter(each => typeof each === 'string');
}

/**
 * Says why the undo is incomplete; nothing if it is complete. No input has all of a selection
 * without a start, so that one is incomplete only if it has missed what the operator was after.
 */
export function describeShortfalls(coverage: Coverage, actions: readonly KeyAction[]): string[] {
  const { flags, plan, backup, nameOf, split } = coverage;
  const mayHaveMissed = backup !== undefined || unsearchedOf(coverage).length > 0;
  const formerNameOf = formerNamesOf(coverage.context.config, coverage.cluster);
  const planned = new Set(
    actions.flatMap(({ planned: { key } }) => [key, formerNameOf(key) ?? key]),
  );
  const absent = (flags.key ?? [])
    .map(utf8ToByteString)
    .filter(key => !planned.has(key) && !planned.has(nameOf(key) ?? key));
  // A key that is absent "as before" may have been created in the input, and deleted after it.
  const hasFound = actions.some(({ action, planned }) => action !== 'undone' || planned.before);
  const hasWritten = actions.some(({ action }) => isWrite(action));
  const shortfalls = [
    ...describeSkipped(actions),
    plan.outOfScope > 0 && 'some selected keys were never replicated to this cluster',
    omitsLaterDeletes(coverage) && "keys were deleted after the namespace's deletion too",
    lacksBounds(coverage) && 'some selected writes could not be searched',
    split?.earlierCommand !== undefined &&
      'the selected writes from before the promotion need a command of their own',
    mayHaveMissed &&
      absent.length > 0 &&
      `the input has no old value of ${absent.map(quoteReadable).join(', ')}`,
  ].filter(each => typeof each === 'string');
  if (shortfalls.length > 0) return shortfalls;
  if (backup?.deletedBefore && !hasWritten)
    return ['no key of the backup was missing. For those that it shows as deleted, add --deletes'];
  if (hasFound) return [];
  if (!choosesWrites(flags))
    return [
      'the selected keys did not exist where the input begins. To restore them, add --deletes',
    ];
  return mayHaveMissed ? ['no key to restore is in the revisions that could be searched'] : [];
}

export function describeSkipped(actions: readonly KeyAction[]): string[] {
  const describe = (isMeant: (action: Action) => boolean, fate: string): string[] => {
    const count = actions.filter(({ action }) => isMeant(action)).length;
    return count > 0
      ? [`${formatCountOf(count, 'key')} ${count === 1 ? 'was' : 'were'} ${fate}`]
      : [];
  };
  return [
    ...describe(isSkip, 'skipped'),
    ...describe(action => action === 'deleted-again', 'deleted again'),
  ];
}

function describeSplit(split: Split | undefined): string[] {
  return [
    split?.isCompacted &&
      'the new primary has compacted some of its writes since the promotion, so those were not searched',
    split?.planned === 'later' &&
      !split.hasExactTimes &&
      'the new primary does not know the times of its writes, so this plan has all selected ones since the promotion',
    split?.earlierCommand &&
      `this plan has only the writes since the promotion. For the earlier ones, then run \`${split.earlierCommand}\``,
  ].filter(text => typeof text === 'string');
}

/**
 * Throws if the cluster has refused a key, or the undo has other shortfalls.
 *
 * @param whereValues tells how to get the value of a refused key
 */
export function requireWritten(
  actions: readonly KeyAction[],
  shortfalls: readonly string[],
  whereValues: string,
): void {
  const refusals = actions.flatMap(({ refusal }) => refusal ?? []);
  const [first] = refusals;
  if (first !== undefined) {
    const text = `the cluster has refused ${formatCountOf(refusals.length, 'key')}, and the rest of the plan is done. ${whereValues}`;
    throw new SyncerError(first.code, text, {}, { cause: first });
  }
  if (shortfalls.length > 0)
    throw new SyncerError(
      'HISTORY_NOT_RESTORED',
      `the undo is incomplete: ${shortfalls.join('; ')}`,
    );
}

function unsearchedOf({ timelines, given, scope, backup, lag, isPartial }: Coverage): string[] {
  if (backup !== undefined || scope.isDeletion) return [];
  const { infersDeletes = false, times } = scope.selection;
  const later = `${lag}, so later writes were not searched: list them with \`etcd-syncer history --from-cluster\`, and undo them with --revisions`;
  return [
    ...describeUnsearched(timelines, { ...given, infersDeletes }, times?.from),
    ...(lag && (hasOpenEnd(given) || isPartial) ? [runnable(later)] : []),
  ];
}

function omitsLaterDeletes({
  given,
  scope: { isDeletion, omitted, selection },
}: Coverage): boolean {
  const end = selection.revisions?.to ?? ALWAYS.to;
  return isDeletion === true && given.onlyDeletes === true && (omitted?.to ?? 0) > end;
}

/** True if the operator has named revisions or times that the plan has not read. */
function lacksBounds(coverage: Coverage): boolean {
  const { timelines, given, scope, first, last, lag, isPartial, split } = coverage;
  const { revisions = ALWAYS, times = ALWAYS } = given;
  if (scope.isDeletion) return false;
  if (split?.isCompacted && split.given.since !== undefined) return true;
  if (scope.omitted !== undefined || (isPartial && lag !== undefined)) return true;
  if (revisions.from === ALWAYS.from && times.from === ALWAYS.from) return false;
  const [{ start } = first] = requireOneRun(timelines, [first]);
  // A history that is being recorded always lacks a busy cluster's last moment.
  const isHistory = last.endMs !== undefined && lag !== undefined;
  const endsEarly = isHistory && (hasStopped(last) || !isOriginOf(coverage.cluster, last));
  const beginsEarly = revisions.from <= start.revision && times.from <= start.timeMs;
  return (
    (beginsEarly && start.revision > 1) ||
    (hasOpenEnd(given) && (last.endsInGap || endsEarly)) ||
    compactedBetween(timelines).some(
      range => overlaps(revisions, range) && !infersDeletesIn(scope.selection, range),
    )
  );
}

function hasOpenEnd({ revisions = ALWAYS, times = ALWAYS }: Selection): boolean {
  return revisions.to === ALWAYS.to && times.to === ALWAYS.to;
}
