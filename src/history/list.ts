import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import type { Change, StateReader } from '../base/model/changes.ts';
import { describeRequest } from '../etcd/wire/describe.ts';
import type { Entry } from '../etcd/wire/types.ts';
import { EntryFilter } from './entry-filter.ts';
import type { Uncertainty } from './replay/carried.ts';
import { type KeyWrite, Replay, type Replayed, writesOf } from './replay/replay.ts';
import { requireTimes, upperBound } from './replay/target.ts';
import type { Timeline } from './replay/timeline.ts';
import type { Workspace } from './replay/workspace.ts';
import { payloadOf } from './request.ts';
import { ALWAYS, type Interval, type Selection, selectsWrite } from './selection.ts';
import type { Base } from './store/layout.ts';
import type { TimeMark } from './store/time-marks.ts';

/** Entries with these changes are listed although they write no key. */
const NOTABLE: readonly Change['kind'][] = ['auth', 'compact', 'lease-grant', 'lease-revoke'];

export interface ListedEntry extends Pick<Replayed, 'revision' | 'uncertainty'> {
  readonly kind: 'entry';
  readonly timeline: Timeline;
  /** Like `user` and `request`, undefined for a revision from a snapshot's rows. */
  readonly index: number | undefined;
  readonly arrival: TimeMark | undefined;
  /** Empty if the request names none. */
  readonly user: ByteString | undefined;
  /** Contains neither values nor passwords. */
  readonly request: string | undefined;
  /** Those that pass the filter. */
  readonly writes: readonly KeyWrite[];
  /** Has the keys of `writes` as before the entry. Valid until the next item is requested. */
  readonly before: Pick<StateReader, 'getKey'>;
}

/** Every timeline is announced, even if the filter excludes it, so that no gap goes unnoticed. */
export type ListItem =
  | { readonly kind: 'timeline' | 'gap'; readonly timeline: Timeline }
  | ListedEntry
  /** The last timeline has been read to its end. */
  | { readonly kind: 'end'; readonly timeline: Timeline; readonly revision: number }
  | { readonly kind: 'uncertain'; readonly timeline: Timeline; readonly uncertain: Uncertainty };

/** Yields the entries that changed something and pass the filter, oldest first. */
export async function* listHistory(
  timelines: readonly Timeline[],
  filter: Selection,
  workspace: Workspace,
): AsyncGenerator<ListItem> {
  if (filter.times !== undefined) requireTimes(timelines);
  let isCovered = false;
  for (const [i, timeline] of timelines.entries()) {
    yield { kind: 'timeline', timeline };
    const base = baseFor(timeline, filter);
    if (base !== undefined) {
      const indexes = await indexesFor(timeline, base, filter);
      const interest = { selection: filter, lastIndex: indexes.to };
      await using replay = await Replay.open(timeline, base, workspace, interest);
      // Snapshots of one cluster may overlap.
      const next = timeline.rowsUpTo === undefined ? undefined : timelines[i + 1];
      for await (const entry of listEntries(timeline, replay, filter, indexes)) {
        if (next !== undefined && entry.revision > next.start.revision) break;
        yield entry;
      }
      const { uncertain, state } = replay;
      const { from, to } = filter.revisions ?? ALWAYS;
      const hasRevisions = state.revision >= from && base.revision < Math.max(to, 2);
      isCovered ||= filter.times !== undefined || hasRevisions;
      if (uncertain.count > 0) yield { kind: 'uncertain', timeline, uncertain };
      const isOpen = state.revision < to && (filter.times ?? ALWAYS).to === ALWAYS.to;
      if (isOpen && i === timelines.length - 1)
        yield { kind: 'end', timeline, revision: state.revision };
    }
    if (timeline.endsInGap) yield { kind: 'gap', timeline };
  }
  if (!isCovered)
    throw new SyncerError('HISTORY_RANGE', 'no timeline covers the requested revisions or times');
}

/** Returns the newest base before all entries that can pass the filter; undefined if none can. */
function baseFor(
  timeline: Timeline,
  { revisions = ALWAYS, times = ALWAYS }: Selection,
): Base | undefined {
  const { start, bases, endMs = times.from } = timeline;
  if (start.revision > revisions.to || start.timeMs > times.to || endMs < times.from)
    return undefined;
  // This saves downloading a base for each earlier timeline.
  if (timeline.isArchived && upperBound(timeline, 'revision') < revisions.from) return undefined;
  return (
    bases.findLast(each => each.revision < revisions.from || each.timeMs < times.from) ?? start
  );
}

/** Bounds the entries that can pass the filter. A revision ends before the next base. */
async function indexesFor(
  timeline: Timeline,
  base: Base,
  { revisions = ALWAYS, times }: Selection,
): Promise<Interval> {
  const to = timeline.bases.find(({ revision }) => revision > revisions.to)?.index ?? ALWAYS.to;
  if (times === undefined) return { from: 0, to };
  const hasEnd = Number.isFinite(times.to);
  const marks = await timeline.marks(base, hasEnd ? times.to : times.from);
  // Entries that arrived late may have been written before the end of the interval.
  const last = hasEnd ? marks.indexAt(marks.gapAt(times.to)?.toMs ?? times.to) : to;
  return { from: marks.indexAt(times.from - 1) + 1, to: Math.min(to, last) };
}

async function* listEntries(
  timeline: Timeline,
  replay: Replay,
  selection: Selection,
  indexes: Interval,
): AsyncGenerator<ListedEntry> {
  const { isSelected, onlyDeletes = false } = selection;
  const { marks } = replay.input;
  const filter = new EntryFilter(selection, indexes, replay.input.facts);
  const listsAll = isSelected === undefined && !onlyDeletes;
  const selectedIn = (changes: readonly Change[]): KeyWrite[] =>
    [...writesOf(changes)].filter(write => selectsWrite(selection, write));
  const isListed = ({ changes }: Pick<Replayed, 'changes'>): boolean =>
    (listsAll && changes.some(({ kind }) => NOTABLE.includes(kind))) ||
    selectedIn(changes).length > 0;

  for await (const replayed of replay.entries(indexes.to, selection.revisions?.to)) {
    const { entry, changes, revision, uncertainty, alternatives } = replayed;
    if (filter.hasEnded(replayed)) return;
    if (!filter.selects(replayed)) continue;
    if (!(isListed(replayed) || alternatives?.some(({ applied }) => isListed(applied)))) continue;
    const { user, request } = entry === undefined ? {} : originOf(entry);
    yield {
      kind: 'entry',
      timeline,
      index: entry?.index,
      revision,
      arrival: entry && marks.arrivalOf(entry.index),
      user,
      request,
      writes: selectedIn(changes),
      uncertainty,
      before: replay.state,
    };
  }
}

/** The keys of a put or a transaction are listed as writes, so the request does not repeat them. */
function originOf(entry: Entry): Pick<ListedEntry, 'user' | 'request'> {
  const payload = payloadOf(entry);
  if (payload?.kind !== 'v3') return { user: '' as ByteString, request: payload?.kind };
  const { header, request } = payload;
  const isWrite = request.kind === 'put' || request.kind === 'txn';
  return { user: header.username, request: isWrite ? request.kind : describeRequest(request) };
}
