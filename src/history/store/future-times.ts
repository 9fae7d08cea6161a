import { rename } from 'node:fs/promises';
import { syncDirectory } from '../../base/util/files.ts';
import { pathOf, type TimelineFolder } from './layout.ts';
import { lowerMarks } from './time-marks.ts';

/*
 * A timeline's times never decrease. After the clock has been ahead, every later entry would
 * therefore get a time in the future, until the real time had caught up.
 */

export function latestTimeMs(timelines: readonly TimelineFolder[]): number {
  return Math.max(0, ...timelines.map(({ endMs }) => endMs));
}

/**
 * Replaces every time after `nowMs` with it, which is true as "or earlier". The times are lost, so
 * the caller must be sure of `nowMs`. The newest marks come last, so that an interrupted call is
 * still seen to be needed.
 */
export async function lowerTimes(
  timelines: readonly TimelineFolder[],
  nowMs: number,
): Promise<void> {
  for (const { dir, bases, received, switchover, times } of timelines) {
    for (const base of bases)
      if (base.timeMs > nowMs)
        await rename(base.path, pathOf.base(dir, { ...base, timeMs: nowMs }));
    for (const { path, index, timeMs } of received)
      if (timeMs > nowMs) await rename(path, pathOf.received(dir, index, nowMs));
    if (switchover !== undefined && switchover.timeMs > nowMs) {
      const { path, index, fromIndex } = switchover;
      await rename(path, pathOf.switchover(dir, index, fromIndex, nowMs));
    }
    await syncDirectory(dir);
    for (const { path } of times) await lowerMarks(path, nowMs);
  }
}
