import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { filterHash } from '../../checkpoint/checkpoint.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { localRehearsal } from '../../mirror/rehearsal/local-record.ts';
import { promotionKeyOf, tryDecodePromotionKey } from '../../replica/records/promotion-key.ts';

/** For commands that need replication to run. False if their user may not read the records. */
export async function isStandbyRehearsing(config: Config, standby: EtcdClient): Promise<boolean> {
  if (config.mode === 'replica') {
    const found = await unlessDenied(standby.range({ key: promotionKeyOf(config) }));
    return tryDecodePromotionKey(found?.kvs[0]?.value ?? EMPTY_BYTES)?.kind === 'rehearsal';
  }
  const found = await unlessDenied(readClusterCheckpoints(standby, config.checkpointPrefix));
  if (found === undefined) return false;
  const hash = filterHash(keyFilterOf(config));
  const own = found.checkpoints.filter(
    ({ policy: { filter = hash }, successor }) => filter === hash && successor === undefined,
  );
  if (own.length > 0) return own.every(isRehearsing);
  // The test may have deleted the checkpoint.
  const local = await localRehearsal(config.dataDir)
    .read()
    .catch((cause: unknown) => {
      const text = `the standby has no checkpoint of this pair, so only the data directory can tell whether it is in a rehearsal: ${errorText(cause)}`;
      throw new SyncerError('DATA_DIR', text, {}, { cause });
    });
  return local?.standbyId === found.clusterId;
}
