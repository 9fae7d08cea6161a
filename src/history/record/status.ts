import { formatBytes, formatTime } from '../../base/util/units.ts';
import { continuesPrevious, type TimelineFolder } from '../store/layout.ts';

/** The `history` section of /status. Times are ISO 8601. */
export interface HistoryStatus {
  readonly retention_seconds: number;
  readonly bytes: number;
  readonly limit_bytes: number;
  /** What can be restored, oldest first. There is a gap before each later window, unless it says otherwise. */
  readonly windows: readonly HistoryWindow[];
  /** Why the history is shorter than requested, or does not advance. */
  readonly problem?: string | undefined;
  /** Why it is expected to become shorter than requested. */
  readonly warning?: string | undefined;
}

interface HistoryWindow {
  readonly timeline: number;
  readonly cluster_id: string;
  readonly from_revision: number;
  readonly from: string;
  readonly to: string;
  /** Set if it begins where the previous window ends, after a switchover. */
  readonly continues?: true;
}

export function windowsOf(timelines: readonly TimelineFolder[]): HistoryWindow[] {
  return timelines.flatMap((folder, i) =>
    folder.bases.slice(0, 1).map(({ revision, timeMs }) => ({
      timeline: folder.id,
      cluster_id: folder.clusterId.toString(16),
      from_revision: revision,
      from: new Date(timeMs).toISOString(),
      to: new Date(folder.endMs).toISOString(),
      ...(i > 0 && continuesPrevious(folder) && { continues: true as const }),
    })),
  );
}

export function describeHistory({
  windows,
  bytes,
  limit_bytes,
  problem,
  warning,
}: HistoryStatus): string {
  const restorable = windows
    .map(({ from, to, from_revision, continues }, i) => {
      const transition = i === 0 ? '' : `, then a ${continues ? 'switchover' : 'gap'}, `;
      return `${transition}${formatTime(from)} (revision ${from_revision}) to ${formatTime(to)}`;
    })
    .join('');
  return [
    restorable || 'nothing can be restored yet',
    `${formatBytes(bytes)} of ${formatBytes(limit_bytes)}`,
    ...[problem, warning].filter(text => text !== undefined),
  ].join('; ');
}
