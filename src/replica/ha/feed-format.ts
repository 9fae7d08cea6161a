import * as z from 'zod';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import {
  corruptFeed,
  endFrame,
  entriesFrame,
  FeedDecoder,
  partFrame,
} from '../../learner/ha/feed-frames.ts';

/*
 * Replica mode's feed from the active instance to the passive ones. A passive instance polls: each
 * request says what it has on disk, and so acknowledges the previous response. A response is three
 * of mirror mode's frames: a part with the JSON of `UpdateHeader`, the entries, and an end.
 */

export const FEED_PATH = '/ha/replica';
/** The active instance responds after this long even if nothing has changed. */
export const POLL_MS = 250;

const POLL = z.object({
  /** Identifies the passive instance's process. */
  follower: z.string().max(64),
  /** The position of its last committed entry. */
  index: NATURAL,
  term: NATURAL,
  /** The `version` of the last files that it stored. */
  version: z.string().max(64),
});
export type Poll = z.infer<typeof POLL>;

/** `source` is the source's cluster ID. After a switchover, the active instance has another log. */
export const FEED_REQUEST = POLL.extend({ source: HEX_ID });

const HEADER = z.object({
  format: z.literal(1),
  /** The position before the active instance's first entry. Earlier ones may be trimmed. */
  base: z.object({ index: NATURAL, term: NATURAL }),
  /** True if the passive instance must discard its log. The entries then follow `base`. */
  isReset: z.boolean(),
  commit: NATURAL,
  /** See `Leader.confirmed`. */
  confirmed: NATURAL,
  /** The shared files that have changed, by name. null means that the file does not exist. */
  files: z.record(z.string(), z.string().nullable()),
  version: z.string(),
  /** For a failover's estimate of the lost revisions: see `DataDir.lastCaughtUp`. */
  caughtUp: z
    .object({ agoMs: z.number().nonnegative(), rate: z.number().nonnegative() })
    .optional(),
});
export type UpdateHeader = z.infer<typeof HEADER>;

export interface Update extends UpdateHeader {
  readonly entries: readonly Entry[];
}

export function encodeUpdate({ entries, ...header }: Update): Buffer {
  const json = Buffer.from(JSON.stringify(header));
  return Buffer.concat([partFrame(json), entriesFrame(entries), endFrame()]);
}

/** Throws PASSIVE_STREAM if the response is corrupt or truncated. */
export async function decodeUpdate(chunks: AsyncIterable<Buffer>): Promise<Update> {
  const decoder = new FeedDecoder();
  const frames = [];
  for await (const chunk of chunks) {
    frames.push(...decoder.push(chunk));
    if (frames.length > 3) throw corruptFeed('too many frames in an update');
  }
  const [first, second, third] = frames;
  if (first?.kind !== 'part' || second?.kind !== 'entries' || third?.kind !== 'end')
    throw corruptFeed('incomplete update');
  try {
    return { ...HEADER.parse(JSON.parse(first.bytes.toString('utf8'))), entries: second.entries };
  } catch {
    throw corruptFeed('the header of an update is invalid, or in the format of another release');
  }
}
