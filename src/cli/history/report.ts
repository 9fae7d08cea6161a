import { isUtf8 } from 'node:buffer';
import { fromByteString, keyFields } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { ListedEntry, ListItem } from '../../history/list.ts';
import type { KeyWrite } from '../../history/replay/replay.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { ALWAYS, overlaps, type Selection } from '../../history/selection.ts';
import type { TimeMark } from '../../history/store/time-marks.ts';
import { compactedBetween, infersDeletesIn } from '../../history/undo/span.ts';
import { quoteReadable, readableJson, requoteReadable } from '../terminal/readable.ts';
import { describeUncertainty } from './input.ts';

const KEYS_PER_ENTRY = 10;
const COMPACTED =
  ", because of a compaction. The rest may be in the service's history, which is read without --from-cluster, or in a member's WAL or a backup: see --from-wal and --snapshot";

export interface ListStyle {
  readonly values?: boolean;
  readonly allKeys?: boolean;
}

export function* textLines(item: ListItem, style: ListStyle): Generator<string> {
  if (item.kind === 'entry') yield* entryText(item, style);
  else if (item.kind === 'uncertain') yield* describeUncertainty(item.uncertain);
  else if (item.kind === 'gap')
    yield 'Gap: this timeline has ended. Any writes before the next one are missing.\n';
  else if (item.kind === 'timeline') {
    const { timeline, cluster_id, from_revision, from, to, rows_up_to } = windowOf(item.timeline);
    const period = from === undefined ? '' : `, ${from} to ${to}`;
    const origin = cluster_id === undefined ? 'a snapshot' : `cluster ${cluster_id}`;
    yield `Timeline ${timeline}: ${origin} after revision ${from_revision}${period}`;
    if (rows_up_to !== undefined)
      yield `Up to revision ${rows_up_to}, these are etcd's stored revisions, which have no times, users or requests.`;
  }
}

/** An entry has one object for each key, since it can delete millions. */
export function* jsonLines(item: ListItem, style: ListStyle): Generator<string> {
  const timeline = item.timeline.id;
  if (item.kind === 'entry') yield* entryJson(item, style);
  else if (item.kind === 'uncertain')
    yield JSON.stringify({ type: 'uncertain', timeline, ...item.uncertain });
  else if (item.kind === 'gap') yield JSON.stringify({ type: 'gap', timeline });
  else if (item.kind === 'timeline')
    yield JSON.stringify({ type: 'timeline', ...windowOf(item.timeline) });
}

/**
 * Says which selected writes are before the input's start, or were compacted between its snapshots.
 *
 * @param fromMs the time at which the search began
 */
export function describeUnsearched(
  timelines: readonly Timeline[],
  selection: Selection,
  fromMs = 0,
): string[] {
  const { revisions = ALWAYS, times = ALWAYS } = selection;
  const { start, rowsUpTo } = required(timelines[0], 'a timeline');
  const warnings = compactedBetween(timelines)
    .filter(range => overlaps(revisions, range) && !infersDeletesIn(selection, range))
    .map(({ from, to }) => `revisions ${from} to ${to} were not searched${COMPACTED}`);
  if (times.from > start.timeMs) return warnings;
  if (times.from > 0) {
    const time = new Date(Math.max(fromMs, start.timeMs)).toISOString();
    return [`only the writes since ${time} were searched, where the history begins`, ...warnings];
  }
  if (start.revision <= 1 || !overlaps(revisions, { from: 2, to: start.revision })) return warnings;
  const reason = rowsUpTo === undefined ? '' : COMPACTED;
  return [`only the writes after revision ${start.revision} were searched${reason}`, ...warnings];
}

export function timeFields(arrival: TimeMark | undefined): { time?: string; late?: boolean } {
  return arrival ? { time: new Date(arrival.timeMs).toISOString(), late: arrival.isLate } : {};
}

export function describeArrival({ timeMs, isLate }: TimeMark): string {
  return `${new Date(timeMs).toISOString()}${isLate ? ' or earlier' : ''}`;
}

function* entryText(entry: ListedEntry, { values, allKeys }: ListStyle): Generator<string> {
  const { revision, index, arrival, user, request, writes, uncertainty } = entry;
  const columns = [
    `revision ${revision}`,
    index !== undefined && `index ${index}`,
    arrival && describeArrival(arrival),
    user && `user ${quoteReadable(user)}`,
    request && requoteReadable(request),
  ];
  yield columns.filter(Boolean).join('  ');
  if (uncertainty !== undefined) yield `    UNCERTAIN: ${uncertainty}`;
  const shown = allKeys ? writes : writes.slice(0, KEYS_PER_ENTRY);
  for (const write of shown) yield* writeText(entry, write, values);
  if (shown.length < writes.length)
    yield `    and ${formatCountOf(writes.length - shown.length, 'more key')} (--all-keys)`;
}

function* writeText(
  { before }: ListedEntry,
  { key, record }: KeyWrite,
  showsValues = false,
): Generator<string> {
  const previous = showsValues ? before.getKey(key) : undefined;
  const was = previous ? ` was ${quoteReadable(previous.value)}${leaseText(previous)}` : '';
  if (record === undefined) yield `    delete ${quoteReadable(key)}${was}`;
  else {
    const value = showsValues ? ` = ${quoteReadable(record.value)}` : '';
    yield `    put    ${quoteReadable(key)}${value}${leaseText(record)}`;
    if (previous) yield `          ${was}`;
  }
}

function* entryJson(entry: ListedEntry, { values }: ListStyle): Generator<string> {
  const { timeline, revision, index, arrival, user, request, writes, uncertainty } = entry;
  const common = {
    timeline: timeline.id,
    revision,
    index,
    ...timeFields(arrival),
    user: user && fromByteString(user).toString('utf8'),
    request,
    uncertain: uncertainty,
  };
  if (writes.length === 0) yield readableJson({ type: 'other', ...common });
  for (const { key, record } of writes) {
    const previous = values ? entry.before.getKey(key) : undefined;
    yield readableJson({
      type: record ? 'put' : 'delete',
      ...common,
      ...keyFields(key),
      lease: leaseOf(record),
      ...valueFields('value', values ? (record ?? previous) : undefined),
      previous_lease: leaseOf(previous),
      ...valueFields('previous_value', previous),
    });
  }
}

/** The text is left out unless it is exact. */
function valueFields(name: string, record: KeyRecord | undefined): object {
  if (record === undefined) return {};
  const bytes = Buffer.from(record.value);
  return {
    [name]: isUtf8(bytes) ? bytes.toString('utf8') : undefined,
    [`${name}_base64`]: bytes.toString('base64'),
  };
}

/** In hexadecimal, as etcdctl takes it. */
function leaseOf(record: KeyRecord | undefined): string | undefined {
  return record?.lease ? BigInt.asUintN(64, record.lease).toString(16) : undefined;
}

function leaseText(record: KeyRecord): string {
  const lease = leaseOf(record);
  return lease === undefined ? '' : ` (lease ${lease})`;
}

/** undefined for a snapshot alone. */
export function clusterIdOf({ clusterId }: Timeline): string | undefined {
  return clusterId === 0n ? undefined : clusterId.toString(16);
}

function windowOf(timeline: Timeline) {
  const { id, start, endMs, rowsUpTo } = timeline;
  const times = endMs === undefined ? [] : [start.timeMs, endMs];
  const [from, to] = times.map(timeMs => new Date(timeMs).toISOString());
  const cluster_id = clusterIdOf(timeline);
  return {
    timeline: id,
    cluster_id,
    from_revision: start.revision,
    from,
    to,
    rows_up_to: rowsUpTo,
  };
}
