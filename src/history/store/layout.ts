import type { Stats } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { readLastMark } from './time-marks.ts';

/*
 * The history's folder has one subfolder for each timeline, named ID-CLUSTER:
 *
 *   timeline.json           the format, and what decides the entries' results (source-facts.ts)
 *   INDEX-REVISION-TIME.db  a base: an etcd snapshot as of entry INDEX. At index 0 the file is empty.
 *   INDEX-TIME.received     a snapshot from the source, which is about to become a base
 *   INDEX-FROM-TIME.switchover  the data after entry INDEX is that after entry FROM of the previous
 *                           timeline (switchover.ts)
 *   NUMBER-INDEX.log        a hard link to the log segment that was started after entry INDEX
 *   INDEX.times             when the entries after INDEX arrived (time-marks.ts)
 *
 * Retention needs only these names, so a damaged file cannot keep it from freeing the disk.
 */

export interface StoredFile {
  readonly path: string;
  readonly bytes: number;
  /** True if the file has another link, so that deleting this one frees nothing. */
  readonly isShared: boolean;
  readonly index: number;
}

export interface ReceivedFile extends StoredFile {
  readonly timeMs: number;
}

export interface SwitchoverFile extends ReceivedFile {
  readonly fromIndex: number;
}

/** A point at which a replay can start. */
export interface Base {
  readonly index: number;
  readonly revision: number;
  /** 0 if unknown. */
  readonly timeMs: number;
}

export interface BaseFile extends Base, StoredFile {}

export interface SegmentFile extends StoredFile {
  readonly number: number;
}

/** A timeline's files, oldest first. */
export interface TimelineFiles {
  readonly bases: readonly BaseFile[];
  readonly received: readonly ReceivedFile[];
  readonly switchover?: SwitchoverFile | undefined;
  readonly segments: readonly SegmentFile[];
  readonly times: readonly StoredFile[];
}

export interface TimelineFolder extends TimelineFiles {
  readonly id: number;
  readonly clusterId: bigint;
  readonly dir: string;
  /** The last moment that the timeline covers; 0 if there is none. */
  readonly endMs: number;
  /** The last entry that has a time mark. */
  readonly lastIndex: number;
}

const FOLDER_NAME = /^(\d{1,9})-([0-9a-f]{1,16})$/;
const FILE_NAME = /^\d+(-\d+)*\.(db|received|switchover|log|times)$/;

export const pathOf = {
  timeline: (root: string, id: number, clusterId: bigint): string =>
    join(root, `${id}-${clusterId.toString(16)}`),
  /** Holds the temporary files of the base that is being made. */
  work: (root: string): string => join(root, 'work'),
  base: (dir: string, { index, revision, timeMs }: Base): string =>
    join(dir, `${index}-${revision}-${timeMs}.db`),
  received: (dir: string, index: number, timeMs: number): string =>
    join(dir, `${index}-${timeMs}.received`),
  switchover: (dir: string, index: number, fromIndex: number, timeMs: number): string =>
    join(dir, `${index}-${fromIndex}-${timeMs}.switchover`),
  segment: (dir: string, number: number, index: number): string =>
    join(dir, `${number}-${index}.log`),
  times: (dir: string, index: number): string => join(dir, `${index}.times`),
} as const;

/** Lists the timelines, oldest first. The service may be adding and deleting files meanwhile. */
export async function listTimelines(root: string): Promise<TimelineFolder[]> {
  const folders: TimelineFolder[] = [];
  for (const name of (await unlessMissing(readdir(root))) ?? []) {
    const [, id, cluster] = FOLDER_NAME.exec(name) ?? [];
    if (id === undefined) continue;
    const dir = join(root, name);
    const files = await listFiles(dir);
    const lastTimes = files.times.at(-1);
    const lastMark = lastTimes && (await unlessMissing(readLastMark(lastTimes.path)));
    folders.push({
      id: Number(id),
      clusterId: BigInt(`0x${cluster}`),
      dir,
      endMs: Math.max(lastMark?.timeMs ?? 0, files.bases.at(-1)?.timeMs ?? 0),
      lastIndex: Math.max(lastMark?.index ?? 0, lastTimes?.index ?? 0),
      ...files,
    });
  }
  return folders.sort((a, b) => a.id - b.id);
}

export async function listFiles(dir: string): Promise<TimelineFiles> {
  const found: { path: string; stats: Stats; fields: [number, number, number] }[] = [];
  for (const name of (await unlessMissing(readdir(dir))) ?? []) {
    const path = join(dir, name);
    const stats = FILE_NAME.test(name) ? await unlessMissing(stat(path)) : undefined;
    const [first = 0, second = 0, third = 0] = name.match(/\d+/g)?.map(Number) ?? [];
    if (stats) found.push({ path, stats, fields: [first, second, third] });
  }
  found.sort(({ fields: a }, { fields: b }) => a[0] - b[0] || a[2] - b[2]);
  const filesOf = <Fields>(ending: string, name: (...fields: [number, number, number]) => Fields) =>
    found
      .filter(({ path }) => path.endsWith(ending))
      .map(({ path, stats, fields }) => ({
        path,
        bytes: stats.size,
        isShared: stats.nlink > 1,
        ...name(...fields),
      }));
  return {
    bases: filesOf('.db', (index, revision, timeMs) => ({ index, revision, timeMs })),
    received: filesOf('.received', (index, timeMs) => ({ index, timeMs })),
    switchover: filesOf('.switchover', (index, fromIndex, timeMs) => ({
      index,
      fromIndex,
      timeMs,
    }))[0],
    segments: filesOf('.log', (number, index) => ({ number, index })),
    times: filesOf('.times', index => ({ index })),
  };
}

/** Returns the switchover from which a timeline's first base has yet to be computed. */
export function awaitedSwitchover({
  bases,
  switchover,
}: TimelineFiles): SwitchoverFile | undefined {
  return bases.length === 0 ? switchover : undefined;
}

/** True if a timeline's first base is the end of the previous timeline. */
export function continuesPrevious({ bases, switchover }: TimelineFiles): boolean {
  return switchover !== undefined && bases[0]?.index === switchover.index;
}

/** Of consecutive segments or time files, returns those that the entries after `index` need. */
export function filesAfter<File extends StoredFile>(files: readonly File[], index: number): File[] {
  const first = files.findLastIndex(file => file.index <= index);
  return files.slice(Math.max(0, first));
}

/** Returns the size of the files directly in a folder. */
export async function folderBytes(dir: string): Promise<number> {
  let bytes = 0;
  for (const name of (await unlessMissing(readdir(dir))) ?? [])
    bytes += (await unlessMissing(stat(join(dir, name))))?.size ?? 0;
  return bytes;
}
