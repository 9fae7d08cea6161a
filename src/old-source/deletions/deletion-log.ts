import { open } from 'node:fs/promises';
import * as z from 'zod';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { readSmallFile } from '../../base/util/read-at-most.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import { digestOf } from '../../history/undo/plan.ts';

/*
 * After a compaction, a key that clients have created and deleted looks like one that they never had.
 * This log keeps the difference: it lists the primary's deletions over an unbroken range of revisions.
 *
 * Each record names the revision that it continues, and counts only if the range has reached that one.
 * A crash or a second writer can therefore shorten the range, but not leave a hole in it, and the file
 * needs no fsync.
 */

/** Its name in a save's folder. */
export const DELETIONS_FILE = 'primary-deletions.jsonl';
const FORMAT = 1;
const MAX_MIB = 32;
const HEADER = z.object({
  format: z.literal(FORMAT),
  after: NATURAL,
  promotion_id: NATURAL.optional(),
});
const RECORD = z.object({
  after: NATURAL,
  revision: NATURAL,
  /** The revision of each deletion, and a digest of its key. */
  deleted: z.array(z.tuple([NATURAL, NATURAL])),
});

export interface Deletion {
  readonly key: ByteString;
  readonly revision: number;
}

export interface DeletionLog {
  /** It has every deletion after this revision, up to `revision`. */
  readonly after: number;
  readonly revision: number;
  readonly promotionId: number | undefined;
  /** Returns the revision of the key's last deletion, or 0. Two keys can be confused, very rarely. */
  readonly deletedAt: (key: ByteString) => number;
}

/** Returns undefined if the file is missing, or has no readable header. */
export async function readDeletionLog(path: string): Promise<DeletionLog | undefined> {
  // A second writer may have added a record after the log was full.
  const bytes = await readSmallFile(path, 2 * MAX_MIB).catch((cause: unknown) => {
    if (systemCode(cause) === 'ENOENT') return Buffer.alloc(0);
    throw new SyncerError('HISTORY_DAMAGED', `${path}: ${errorText(cause)}`, {}, { cause });
  });
  const [first = '', ...lines] = bytes.toString().split('\n');
  const header = decodeJson(HEADER, Buffer.from(first));
  if (header === undefined) return undefined;
  const revisions = new Map<number, number>();
  let revision = header.after;
  for (const line of lines) {
    const record = decodeJson(RECORD, Buffer.from(line));
    if (record === undefined || record.after > revision || record.revision <= revision) continue;
    for (const [at, digest] of record.deleted) revisions.set(digest, at);
    revision = record.revision;
  }
  const deletedAt = (key: ByteString): number => revisions.get(digestOfKey(key)) ?? 0;
  return { after: header.after, revision, promotionId: header.promotion_id, deletedAt };
}

/** Replaces any earlier log. */
export async function beginDeletionLog(
  path: string,
  after: number,
  promotionId?: number,
): Promise<void> {
  await using file = await open(path, 'w', 0o600);
  await file.writeFile(JSON.stringify({ format: FORMAT, after, promotion_id: promotionId }));
}

/** Returns false if the log is full. */
export async function appendDeletions(
  path: string,
  range: Pick<DeletionLog, 'after' | 'revision'>,
  deletions: readonly Deletion[],
): Promise<boolean> {
  const deleted = deletions.map(({ key, revision }) => [revision, digestOfKey(key)]);
  // The newline comes first, to end a record that a crash has torn.
  const text = `\n${JSON.stringify({ ...range, deleted })}`;
  await using file = await open(path, 'a', 0o600);
  if ((await file.stat()).size + text.length > MAX_MIB * 1024 ** 2) return false;
  await file.appendFile(text);
  return true;
}

function digestOfKey(key: ByteString): number {
  return digestOf(fromByteString(key));
}
