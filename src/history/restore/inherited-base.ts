import { join } from 'node:path';
import { toSyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { SegmentReader } from '../replay/segment-reader.ts';
import { storedTimeline, timelinesOf } from '../replay/stored-timeline.ts';
import type { Timeline } from '../replay/timeline.ts';
import type { Workspace } from '../replay/workspace.ts';
import { damaged } from '../store/damaged.ts';
import {
  awaitedSwitchover,
  type BaseFile,
  filesAfter,
  listTimelines,
  type TimelineFolder,
} from '../store/layout.ts';
import { switchoverFile } from '../store/switchover.ts';
import { restore } from './restore.ts';

/*
 * At a switchover in replica mode, both clusters have the same data and revision. So the end of the
 * old source's timeline is the first base of the new source's, and no write falls between them.
 */

/**
 * Returns the recorded timelines, oldest first. If the service has not yet computed the base after
 * a switchover, that is done here, because a bad write often follows a switchover at once.
 *
 * @param onDamage is called if that fails
 */
export async function readTimelines(
  root: string,
  workspace: Workspace,
  onDamage?: (reason: string) => void,
): Promise<Timeline[]> {
  const folders = await listTimelines(root);
  for (const [i, folder] of folders.entries()) {
    if (awaitedSwitchover(folder) === undefined) continue;
    try {
      const out = join(workspace.dir, `base-${folder.id}.db`);
      folders[i] = { ...folder, bases: [await inheritBase(folders, folder, out, workspace)] };
    } catch (error) {
      // The timeline is then a gap, which every command reports. The others remain usable.
      const { code, message } = toSyncerError(error);
      if (code !== 'HISTORY_DAMAGED') throw error;
      onDamage?.(message);
    }
  }
  return timelinesOf(folders);
}

/** Writes the first base of a timeline that began with a switchover. Throws HISTORY_DAMAGED. */
export async function inheritBase(
  folders: readonly TimelineFolder[],
  folder: TimelineFolder,
  out: string,
  workspace: Workspace,
): Promise<BaseFile> {
  const { path, index, fromIndex, timeMs } = required(folder.switchover, 'the switchover');
  const stored = await switchoverFile(path)
    .read()
    .catch((error: unknown) => {
      throw damaged(path, toSyncerError(error).message);
    });
  if (stored === undefined) throw damaged(path, 'the file is missing');
  const previous = folders.find(({ id }) => id === folder.id - 1);
  if (!previous?.bases.length || (await termAt(previous, fromIndex)) !== stored.fromTerm)
    throw damaged(
      path,
      `the previous timeline lacks entry ${fromIndex} of term ${stored.fromTerm}`,
    );

  const { revision, bytes } = await restore([storedTimeline(previous, { commit: fromIndex })], {
    target: { kind: 'index', at: fromIndex },
    out,
    workspace,
    isBase: true,
    members: stored.members,
  });
  const beganMs = previous.lastIndex < fromIndex ? timeMs : Math.min(timeMs, previous.endMs);
  return { path: out, bytes, isShared: false, index, revision, timeMs: beganMs };
}

async function termAt(folder: TimelineFolder, index: number): Promise<number | undefined> {
  const paths = filesAfter(folder.segments, index - 1).map(({ path }) => path);
  await using reader = await SegmentReader.open(paths, folder.clusterId);
  for await (const [entry] of reader.entries(index - 1, index)) return entry?.term;
  return undefined;
}
