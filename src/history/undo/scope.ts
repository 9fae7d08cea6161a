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
import { findDeletion } from './namespace.ts';
import { earliestTime, requireOneRun } from './span.ts';

/* Turns a selection as `history` takes it into one that a plan can be read for. */

export interface ScopeRequest {
  readonly timelines: readonly Timeline[];
  readonly given: Selection;
  readonly namespace: string | undefined;
  /** True once no input has turned out to cover all of the selection. */
  readonly isPartial: boolean;
  readonly workspace: Workspace;
}

export interface Scope {
  readonly selection: Selection;
  /** True if the operator may not expect these revisions, because the input has set their bounds. */
  readonly isInferred: boolean;
  /** The selected writes before and after a namespace's deletion, which are left out. */
  readonly omitted?: Intervals | undefined;
}

/** Throws HISTORY_RANGE if the bounds depend on the selected writes, and there are none. */
export async function findScope(request: ScopeRequest): Promise<Scope> {
  const { timelines, given, namespace, isPartial, workspace } = request;
  const { revisions, times, users, onlyDeletes } = given;
  const isLimited = Boolean(revisions?.from || times?.from || users || onlyDeletes);
  const deletion = namespace && (await findDeletion(timelines, namespace, given, workspace));
  if (deletion) {
    const omitted = isLimited ? (await listRevisions(request, deletion)).revisions : undefined;
    // A deletion begins with puts that mark the objects. With the marks, they would be deleted again.
    const whole = { revisions: deletion, times: undefined, onlyDeletes: false, isDeletion: true };
    return { selection: { ...given, ...whole }, isInferred: false, omitted };
  }
  const hasOpenEnd = revisions?.from === ALWAYS.from || revisions?.to === ALWAYS.to;
  // The operator may expect to undo a deletion, and would instead lose the namespace's recent writes.
  const lacksDeletion = namespace !== undefined && (revisions === undefined || hasOpenEnd);
  if (isLimited && !(isPartial || hasOpenEnd)) {
    const from = await earliestTime(timelines, times);
    const selection = from ? { ...given, times: { ...ALWAYS, ...times, from } } : given;
    return { selection, isInferred: lacksDeletion };
  }
  const listed = await listRevisions(request);
  if (listed.revisions === undefined)
    throw new SyncerError('HISTORY_RANGE', 'no selected write is in the revisions that were read');
  requireOneRun(timelines, listed.timelines);
  const selection = { ...given, revisions: listed.revisions, times: undefined };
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
