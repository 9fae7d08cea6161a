import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { readIfExists, removeFile, replaceFile } from '../../../base/util/files.ts';
import { damaged } from '../../store/damaged.ts';
import { listTimelines, type TimelineFolder } from '../../store/layout.ts';
import { factsFile, type SourceFacts } from '../../store/source-facts.ts';

/*
 * A local timeline's number and cluster can recur, in this data directory or another. So one that is
 * shipped gets a random ID in its folder, which the slices name as their `writer`.
 */

const WRITER_FILE = 'archive-writer';
const REFUSAL_FILE = 'archive-refused';
const WRITER = /^[0-9a-f]{16}$/;

export interface LocalTimeline extends TimelineFolder {
  /** undefined if it has never been shipped. */
  readonly writer: string | undefined;
}

/** Oldest first. */
export async function listLocalTimelines(root: string): Promise<LocalTimeline[]> {
  return await Promise.all(
    (await listTimelines(root)).map(async folder => ({
      ...folder,
      // A downloaded base can be ahead of the log.
      lastIndex: Math.max(folder.lastIndex, folder.bases.at(-1)?.index ?? 0),
      writer: (await readIfExists(join(folder.dir, WRITER_FILE)))?.match(WRITER)?.[0],
    })),
  );
}

/** Returns the timeline's ID, which is created at the first call. */
export async function writerOf({ dir, writer }: LocalTimeline): Promise<string> {
  if (writer !== undefined) return writer;
  const created = randomBytes(8).toString('hex');
  await replaceFile(join(dir, WRITER_FILE), created);
  return created;
}

/** Records that a timeline is behind this head. It loses its ID, so that it cannot continue the head later. */
export async function markRefused({ dir }: TimelineFolder, headId: string): Promise<void> {
  await removeFile(join(dir, WRITER_FILE));
  await replaceFile(join(dir, REFUSAL_FILE), headId);
}

export async function isAnyRefused(
  timelines: readonly TimelineFolder[],
  headId: string,
): Promise<boolean> {
  const heads = await Promise.all(
    timelines.map(({ dir }) => readIfExists(join(dir, REFUSAL_FILE))),
  );
  return heads.includes(headId);
}

export async function factsOf({ dir }: LocalTimeline): Promise<SourceFacts> {
  const file = factsFile(dir);
  const facts = await file.read();
  if (facts === undefined) throw damaged(file.path, 'the file is missing');
  return facts;
}
