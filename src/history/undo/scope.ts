import { SyncerError } from '../../base/errors/errors.ts';
import { listHistory } from '../list.ts';
import type { Timeline } from '../replay/timeline.ts';
import type { Workspace } from '../replay/workspace.ts';
import {
  ALWAYS,
  type Interval,
  type Intervals,
  includes,
  type Selection,
  unionOf,
} from '../selection.ts';
import { earliestTime, requireOneRun } from './span.ts';

/* Turns a selection as `history` takes it into one that a plan can be read for. */

export interface ScopeRequest {
  readonly timelines: readonly Timeline[];
  readonly given: Selection;
  readonly namespace: string | undefined;
  /** The revisions of that namespace's deletion, if it ends in the selection. */
  readonly deletion: Interval | undefined;
  /** True once no input has turned out to cover all of the selection. */
  readonly isPartial: boolean;
  readonly workspace: Workspace;
}

export interface Scope {
  readonly selection: Selection;
  /** True if the operator may not expect these revisions, because the input has set their bounds. */
  readonly isInferred: boolean;
  /** True if the revisions are those of a namespace's deletion. */
  readonly isDeletion?: boolean;
  /** The selected writes that are left out: around that deletion, or without a known time. */
  readonly omitted?: Intervals | undefined;
}

/** Throws HISTORY_RANGE if the bounds depend on the selected writes, and there are none. */
export async function findScope(request: ScopeRequest): Promise<Scope> {
  const { timelines, given, namespace, deletion, isPartial } = request;
  const { revisions, times, users, onlyDeletes } = given;
  const isLimited = Boolean(revisions?.from || times?.from || users || onlyDeletes);
  if (deletion) {
    const omitted = isLimited ? (await listRevisions(request, deletion)).revisions : undefined;
    // Controllers also update the objects while their namespace terminates.
    const whole = {
      revisions: deletion,
      times: undefined,
      onlyDeletes: false,
      infersDeletes: true,
    };
    return { selection: { ...given, ...whole }, isInferred: false, isDeletion: true, omitted };
  }
  const hasOpenEnd = revisions?.from === ALWAYS.from || revisions?.to === ALWAYS.to;
  // The operator may expect to undo a deletion, and would instead lose the namespace's recent writes.
  const lacksDeletion = namespace !== undefined && (revisions === undefined || hasOpenEnd);
  if (isLimited && !(isPartial || hasOpenEnd)) {
    const from = await earliestTime(timelines, times);
    if (from === undefined) return { selection: given, isInferred: lacksDeletion };
    const early = { ...given, times: { ...ALWAYS, ...times, to: from - 1 } };
    const omitted = (await listRevisions({ ...request, given: early })).revisions;
    const selection = { ...given, times: { ...ALWAYS, ...times, from } };
    return { selection, isInferred: lacksDeletion, omitted };
  }
  const listed = await listRevisions(request);
  if (listed.revisions === undefined)
    throw new SyncerError('HISTORY_RANGE', 'no selected write is in the revisions that were read');
  requireOneRun(timelines, listed.timelines);
  const selection = {
    ...given,
    revisions: listed.revisions,
    times: undefined,
    infersDeletes: false,
  };
  return { selection, isInferred: isPartial || !isLimited || lacksDeletion };
}

/** Returns ranges with exactly the writes that `history` lists, given the selection's other tests. */
async function listRevisions(
  { timelines, given, workspace }: ScopeRequest,
  except?: Interval,
): Promise<{ readonly revisions: Intervals | undefined; readonly timelines: Timeline[] }> {
  const ranges = new Map<string, Interval>();
  const found = new Set<Timeline>();
  for await (const item of listHistory(timelines, given, workspace)) {
    if (item.kind !== 'entry' || item.writes.length === 0) continue;
    const { timeline, revision } = item;
    if (except && includes(except, revision)) continue;
    // No range may cross a gap, a hole in the selection, or `except`.
    const part = given.revisions?.parts?.findIndex(each => includes(each, revision));
    const group = [timeline.id, part, except && revision > except.to].join();
    ranges.set(group, { from: ranges.get(group)?.from ?? revision, to: revision });
    found.add(timeline);
  }
  const revisions = ranges.size === 0 ? undefined : unionOf([...ranges.values()]);
  return { revisions, timelines: [...found] };
}
