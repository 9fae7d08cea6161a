import { resolve } from 'node:path';
import * as z from 'zod';
import { NATURAL } from '../../base/util/stored-json.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { SavedData } from '../../status/switchover-status.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { readSummary, SUMMARY } from '../../storage/saves/summary.ts';
import type { FailbackRecord } from './record.ts';

/** An undo's summary is in the same kind of folder, but compares nothing, and so does not pass. */
const FAILBACK_SUMMARY = SUMMARY.extend({
  leases: NATURAL,
  users: NATURAL,
  roles: NATURAL,
  cancels_watches: z.boolean(),
  written_by_both: z
    .object({
      count: NATURAL,
      keys: z.array(z.object({ key: z.string(), key_base64: z.string() })),
    })
    .optional(),
});

/**
 * Returns what an earlier run of this failback has saved. Returns undefined if this data directory has
 * no such save since the promotion, as when that run was on another host. Throws if that is not known.
 */
export async function findEarlierSave(
  dataDir: DataDir,
  {
    old_id,
    promoted_id,
    promoted_ms,
  }: Pick<FailbackRecord, 'old_id' | 'promoted_id' | 'promoted_ms'>,
): Promise<SavedData | undefined> {
  const oldest = dataDir.failbackFolder(new Date(promoted_ms));
  for (const folder of (await unlessMissing(dataDir.failbackFolders())) ?? []) {
    // The names sort by time.
    if (folder < oldest) break;
    const summary = FAILBACK_SUMMARY.safeParse(await readSummary(folder, SUMMARY.loose())).data;
    if (
      summary?.cluster_id === old_id.toString(16) &&
      summary.primary_id === promoted_id.toString(16)
    )
      return { ...summary, folder: resolve(folder) };
  }
  return undefined;
}
