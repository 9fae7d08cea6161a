import { NATURAL } from '../base/util/stored-json.ts';
import type { Context } from '../config/context.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { OldSourceStatus } from '../status/old-source-status.ts';
import { timeOf } from '../server/status/figures.ts';
import { evidenceFile } from '../storage/data-dir/evidence-file.ts';
import { ClientWrites, type OpenCluster, type WritesStart } from './client-writes.ts';
import { WRITE_TIMES } from './write-times.ts';

/* Notes when clients write to the promoted cluster, which shows whether an undo would discard anything. */

const PROMOTED_WRITES = WRITE_TIMES.extend({ promotionId: NATURAL });

export interface PromotedCluster {
  readonly promotionId: number;
  readonly isCurrent: () => boolean;
  readonly openPromoted: OpenCluster;
  /** Its revision when it opened to clients, if that is known. */
  readonly openRevision: number | undefined;
  /** When it was opened to clients, in Unix milliseconds, if that is known. */
  readonly openMs: number | undefined;
  /** True if it has other tenants among the pair's keys, whose writes do not show that clients have moved. */
  readonly isShared?: boolean;
}

export function watchPromoted(
  { config, logger }: Context,
  { openPromoted }: PromotedCluster,
  start: WritesStart,
): ClientWrites {
  const filter = keyFilterOf(config);
  const keys = {
    prefixes: filter.destinationPrefixes,
    includes: filter.isTarget.bind(filter),
    ignoresRewrites: true,
  };
  return new ClientWrites(logger, keys, openPromoted, start);
}

export function promotedWriteTimes({ times }: ClientWrites): Partial<OldSourceStatus> {
  return {
    promoted_last_client_write_at: timeOf(times.lastMs),
    promoted_undated_write_before: timeOf(times.undatedMs),
  };
}

/** Continues with what an earlier process has seen at the promoted cluster. */
export async function resumeWrites(
  { config, logger }: Context,
  { promotionId, openRevision, openMs = 0, isCurrent }: PromotedCluster,
): Promise<WritesStart> {
  const file = evidenceFile(config.dataDir.evidence('promotedWrites'), PROMOTED_WRITES, logger);
  const stored = await file.load();
  return {
    times: stored?.promotionId === promotionId ? stored : { revision: openRevision },
    checkedMs: openMs > performance.timeOrigin ? openMs : undefined,
    save: async times => {
      // The observer runs until its next poll, but a failback deletes this direction's files at once.
      if (isCurrent()) await file.save({ ...times, promotionId });
    },
  };
}
