import { formatBytes, formatTime } from '../../base/util/units.ts';
import { type Damage, partsOf } from '../replay/verify.ts';
import { continuesPrevious, type TimelineFolder } from '../store/layout.ts';

/** The `history` section of /status. Times are ISO 8601. */
export interface HistoryStatus {
  readonly retention_seconds: number;
  readonly bytes: number;
  readonly limit_bytes: number;
  /** What can be restored, oldest first. There is a gap before each later window, unless it says otherwise. */
  readonly windows: readonly HistoryWindow[];
  /** Set until the files from before this start have been verified. */
  readonly verifying?: true;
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

/** A damaged part is left out, so it splits its timeline's window. */
export function windowsOf(
  timelines: readonly TimelineFolder[],
  damage: readonly Damage[],
): HistoryWindow[] {
  const windows: HistoryWindow[] = [];
  let followsIntact = false;
  for (const { folder, base, next } of partsOf(timelines)) {
    const isIntact = !damage.some(each => each.base === base.path);
    const last = followsIntact ? windows.at(-1) : undefined;
    followsIntact = isIntact;
    if (!isIntact) continue;
    const to = new Date(next?.timeMs ?? folder.endMs).toISOString();
    if (last?.timeline === folder.id) windows[windows.length - 1] = { ...last, to };
    else
      windows.push({
        timeline: folder.id,
        cluster_id: folder.clusterId.toString(16),
        from_revision: base.revision,
        from: new Date(base.timeMs).toISOString(),
        to,
        ...(last !== undefined && continuesPrevious(folder) && { continues: true as const }),
      });
  }
  return windows;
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
      // A former primary that comes back is recorded again, beside the promoted cluster.
      const overlaps = from < (windows[i - 1]?.to ?? from);
      const link = continues
        ? 'then a switchover'
        : overlaps
          ? 'and in another timeline'
          : 'then a gap';
      const transition = i === 0 ? '' : `, ${link}, `;
      return `${transition}${formatTime(from)} (revision ${from_revision}) to ${formatTime(to)}`;
    })
    .join('');
  return [
    restorable || 'nothing can be restored yet',
    `${formatBytes(bytes)} of ${formatBytes(limit_bytes)}`,
    ...[problem, warning].filter(text => text !== undefined),
  ].join('; ');
}
