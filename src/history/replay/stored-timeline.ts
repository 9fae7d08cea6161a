import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { damaged } from '../store/damaged.ts';
import {
  type Base,
  filesAfter,
  listFiles,
  listTimelines,
  pathOf,
  type StoredFile,
  type TimelineFolder,
} from '../store/layout.ts';
import { factsFile } from '../store/source-facts.ts';
import { TimeMarks } from '../store/time-marks.ts';
import { SegmentReader } from './segment-reader.ts';
import type { ReplayInput, Timeline } from './timeline.ts';

/** Returns the timelines that --history-retention has recorded, oldest first. */
export async function storedTimelines(root: string): Promise<Timeline[]> {
  const folders = await listTimelines(root);
  return folders
    .filter(({ bases }) => bases.length > 0)
    .map(folder => storedTimeline(folder, folder !== folders.at(-1)));
}

export function storedTimeline(folder: TimelineFolder, endsInGap = false): Timeline {
  const { id, clusterId, bases, endMs, lastIndex, dir } = folder;
  return {
    id,
    clusterId,
    start: required(bases[0], `a base in ${dir}`),
    bases,
    endMs,
    lastIndex,
    endsInGap,
    marks: base => readMarks(dir, base),
    open: base => openInput(folder, base),
  };
}

/** Opens a snapshot of the history, and checks its checksum if it has one. */
export async function openBase(path: string): Promise<SnapshotFile> {
  try {
    return await SnapshotFile.open(path);
  } catch (cause) {
    const { code, message } = toSyncerError(cause);
    if (code === 'SNAPSHOT_READ') throw cause;
    throw new SyncerError('HISTORY_DAMAGED', message, { file: path }, { cause });
  }
}

async function readMarks(dir: string, base: Base): Promise<TimeMarks> {
  return await TimeMarks.read(pathsAfter((await listFiles(dir)).times, base));
}

async function openInput({ dir, clusterId }: TimelineFolder, base: Base): Promise<ReplayInput> {
  const facts = await factsFile(dir).read();
  if (facts === undefined) throw damaged(factsFile(dir).path, 'the file is missing');
  // In this order, the segments hold every entry that has a mark.
  const marks = await readMarks(dir, base);
  const { segments, bases } = await listFiles(dir);
  if (!bases.some(({ index }) => index === base.index))
    throw new SyncerError('HISTORY_RANGE', 'the oldest part of the history has just expired');
  const reader = await SegmentReader.open(pathsAfter(segments, base), clusterId);
  const lastIndex = Math.max(marks.last?.index ?? 0, base.index);
  let snapshot: SnapshotFile | undefined;
  const close = async (): Promise<void> => {
    await snapshot?.close();
    await reader[Symbol.asyncDispose]();
  };
  try {
    if (base.index > 0) snapshot = await openBase(pathOf.base(dir, base));
    if (snapshot?.meta.hasHash === false) throw damaged(snapshot.path, 'the file is truncated');
    if (snapshot && snapshot.meta.revision !== base.revision)
      throw damaged(snapshot.path, `it holds revision ${snapshot.meta.revision}`);
  } catch (error) {
    await close();
    throw error;
  }
  const entries = reader.entries(base.index, lastIndex);
  return { snapshot, facts, marks, lastIndex, entries, [Symbol.asyncDispose]: close };
}

function pathsAfter(files: readonly StoredFile[], { index }: Base): string[] {
  return filesAfter(files, index).map(({ path }) => path);
}
