import { toByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { isRehearsing, seedingProgressOf } from '../../checkpoint/stage.ts';
import type { Config } from '../../config/options.ts';
import type { SaveOrigin } from '../../storage/saves/summary.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { promotionKeyOf, tryDecodePromotionKey } from '../records/promotion-key.ts';

/**
 * Returns undefined unless a rehearsal, in either mode, had the cluster open. Each record counts with
 * its last value, because the test may have deleted it.
 */
export async function findRehearsalData(
  config: Config,
  snapshot: SnapshotFile,
  clusterId: bigint,
  signal: AbortSignal,
): Promise<Pick<SaveOrigin, 'kind' | 'rehearsal_revision'> | undefined> {
  const prefix = utf8ToByteString(config.checkpointPrefix);
  const promotionKey = toByteString(promotionKeyOf(config));
  const seen = new Set<string>();
  for await (const rows of snapshot.rows('descending', "searching for a rehearsal's records")) {
    signal.throwIfAborted();
    for (const { key, record } of rows) {
      if (record === undefined || !key.startsWith(prefix) || seen.has(key)) continue;
      seen.add(key);
      const promotion = key === promotionKey ? tryDecodePromotionKey(record.value) : undefined;
      if (promotion?.kind === 'rehearsal' && promotion.standby === clusterId)
        return { kind: 'rehearsal', rehearsal_revision: promotion.commonRevision };
      const checkpoint = tryDecodeCheckpoint(record.value);
      if (isRehearsing(checkpoint) || seedingProgressOf(checkpoint)?.rehearsed)
        return { kind: 'rehearsal' };
    }
  }
  return undefined;
}
