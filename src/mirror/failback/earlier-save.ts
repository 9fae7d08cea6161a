import { resolve } from 'node:path';
import * as z from 'zod';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import type { SavedData } from '../../contract/status/switchover-status.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { readSummaryFile, SUMMARY } from '../../storage/saves/summary.ts';
import type { MirrorFailbackPlan } from './failback.ts';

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
 * no readable save since the promotion, as when that run was on another host.
 */
export async function findEarlierSave(
  dataDir: DataDir,
  { old_source, promoted, promoted_at }: MirrorFailbackPlan,
): Promise<SavedData | undefined> {
  const oldest = dataDir.failbackFolder(new Date(promoted_at ?? 0));
  for (const folder of await dataDir.failbackFolders().catch(() => [])) {
    // The names sort by time.
    if (folder < oldest) break;
    const bytes = await readSummaryFile(folder).catch(() => undefined);
    const summary = bytes && decodeJson(FAILBACK_SUMMARY, bytes);
    if (summary?.cluster_id === old_source.cluster_id && summary.primary_id === promoted.cluster_id)
      return { ...summary, folder: resolve(folder) };
  }
  return undefined;
}
