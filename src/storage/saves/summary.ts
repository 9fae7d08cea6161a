import { dirname, join } from 'node:path';
import * as z from 'zod';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { replaceFile, syncDirectory } from '../../base/util/files.ts';
import { readSmallFile } from '../../base/util/read-at-most.ts';
import { NATURAL } from '../../base/util/stored-json.ts';

/* A folder of saved data, whether a failback, the end of a rehearsal or the service has written it. */

/** The format of summary.json and changes.jsonl. */
export const FORMAT = 1;
/** Only a usable save has it. */
export const SUMMARY_FILE = 'summary.json';
export const SNAPSHOT_FILE = 'snapshot.db';
export const CHANGES_FILE = 'changes.jsonl';
/** Only in a mirror's save that has replaced users or roles. */
export const AUTH_FILE = 'auth.jsonl';

/** A summary grows only with the names of replaced users and roles. */
const MAX_SUMMARY_MIB = 16;

const CLUSTER_ID = z.string().regex(/^[0-9a-f]{1,16}$/);

/**
 * What was proven about the primary when the save was made. `undo --saved` relies on nothing else,
 * and so skips every key of a save without it. All revisions are those of `primary_id`.
 */
const EVIDENCE = z.object({
  /** No client of the primary has written anything up to this revision that the saved cluster lacks. */
  earliest_fork: NATURAL,
  /** The saved cluster has none of the primary's writes after this one. */
  latest_fork: NATURAL,
  /** In the service's saves: how far the primary was. A restore that it had then precedes the save. */
  primary_reached: NATURAL.optional(),
});

/** Says whose data a save has, and what replaced it. Earlier releases wrote none of these. */
const ORIGIN = z.object({
  kind: z.enum(['failback', 'rehearsal', 'catch-up', 'overwrite']).optional(),
  /** The cluster whose data was saved. The keys have the names that they had there. */
  cluster_id: CLUSTER_ID.optional(),
  /** The cluster whose data replaced it. Absent for ZooKeeper. */
  primary_id: CLUSTER_ID.optional(),
  /** A key that `primary_id` wrote after this revision is newer than the saved write. */
  primary_revision: NATURAL.optional(),
  evidence: EVIDENCE.optional(),
  /** Why a save of the kind `overwrite` is kept. With it, a `rehearsal` has production writes too. */
  reason: z.string().optional(),
  /** True if no operator has asked for that overwrite, and the saved data may be the newer. */
  may_be_newer: z.boolean().optional(),
  /** In a snapshot of the kind `rehearsal`: the last revision before the rehearsal, if it is known. */
  rehearsal_revision: NATURAL.optional(),
});

export const SUMMARY = ORIGIN.extend({
  common_revision: NATURAL,
  revision: NATURAL,
  changes: NATURAL,
  compacted_revision: NATURAL.optional(),
  /** The names in auth.jsonl. */
  replaced_auth: z.object({ users: z.array(z.string()), roles: z.array(z.string()) }).optional(),
});

export type ForkEvidence = Readonly<z.infer<typeof EVIDENCE>>;
export type SaveOrigin = Readonly<z.infer<typeof ORIGIN>>;
export type Summary = Readonly<z.infer<typeof SUMMARY>>;

/** Makes a save usable, once its other files are synced. */
export async function writeSummary<Saved extends Summary & { readonly folder: string }>(
  saved: Saved,
): Promise<Saved> {
  const { folder } = saved;
  const summary = JSON.stringify({ format: FORMAT, ...saved }, null, 2);
  // This also syncs the folder.
  await replaceFile(join(folder, SUMMARY_FILE), `${summary}\n`);
  await syncDirectory(dirname(folder));
  return saved;
}

/** Returns undefined if the folder has no finished save. Throws DATA_DIR if that is not known. */
export async function readSummary<Parsed extends Summary>(
  folder: string,
  schema: z.ZodType<Parsed>,
): Promise<Parsed | undefined> {
  try {
    return schema.parse(JSON.parse((await readSummaryFile(folder)).toString()));
  } catch (cause) {
    if (systemCode(cause) === 'ENOENT' || systemCode(cause) === 'ENOTDIR') return undefined;
    const reason = cause instanceof z.ZodError ? 'its format is unknown' : errorText(cause);
    const text = `could not read ${join(folder, SUMMARY_FILE)}: ${reason}`;
    throw new SyncerError('DATA_DIR', text, {}, { cause });
  }
}

export function readSummaryFile(folder: string): Promise<Buffer> {
  return readSmallFile(join(folder, SUMMARY_FILE), MAX_SUMMARY_MIB);
}
