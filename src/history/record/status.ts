import { formatBytes } from '../../base/util/units.ts';
import type { TimelineFolder } from '../store/layout.ts';

/** The `history` section of /status. Times are ISO 8601. */
export interface HistoryStatus {
  readonly retention_seconds: number;
  readonly bytes: number;
  readonly limit_bytes: number;
  /** What can be restored, oldest first. There is a gap between two windows. */
  readonly windows: readonly HistoryWindow[];
  /** Why the history is shorter than requested, or does not advance. */
  readonly problem?: string | undefined;
}

interface HistoryWindow {
  readonly timeline: number;
  readonly cluster_id: string;
  readonly from_revision: number;
  readonly from: string;
  readonly to: string;
}

export function windowsOf(timelines: readonly TimelineFolder[]): HistoryWindow[] {
  return timelines.flatMap(({ id, clusterId, bases, endMs }) =>
    bases.slice(0, 1).map(({ revision, timeMs }) => ({
      timeline: id,
      cluster_id: clusterId.toString(16),
      from_revision: revision,
      from: new Date(timeMs).toISOString(),
      to: new Date(endMs).toISOString(),
    })),
  );
}

export function describeHistory({ windows, bytes, limit_bytes, problem }: HistoryStatus): string {
  const restorable = windows
    .map(({ from, to, from_revision }) => `${from} (revision ${from_revision}) to ${to}`)
    .join(', then a gap, ');
  return [
    restorable || 'nothing can be restored yet',
    `${formatBytes(bytes)} of ${formatBytes(limit_bytes)}`,
    ...(problem === undefined ? [] : [problem]),
  ].join('; ');
}
