import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { confirmationCommand } from '../../clusters/primary/record.ts';
import type { Context } from '../../config/context.ts';
import { refuseLostPromotion } from '../../promotion/lost-promotion.ts';
import { UNDO_WRITER } from '../rehearsal/take-back.ts';

/**
 * See `refuseLostPromotion`. An erased or restored cluster can keep its ID, and reach any revision
 * again, so only the promotion record shows that it has the promotion's data.
 */
export async function refuseErasedPromotion(context: Context, sourceId: bigint): Promise<void> {
  const { config, logger } = context;
  const read = async () => {
    using client = await destinationCluster(context).connect();
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), sourceId);
    return await readCheckpoint(client, key);
  };
  await refuseLostPromotion(logger, async () => {
    const found = await read().catch((error: unknown) => {
      const reason = errorText(error);
      logger.warn({ reason }, 'could not confirm that the promoted cluster still has its data');
    });
    if (found === undefined || promotionOf(found.checkpoint) !== undefined) return undefined;
    if (found.checkpoint?.writer === UNDO_WRITER)
      return 'the promotion has just been undone, so do not switch clients to the standby';
    const confirm = confirmationCommand({ primary: sourceId, standby: found.answeredBy });
    return `the standby was promoted, but has lost the record of that, as after it was erased or restored, so do not switch clients to it. Check its data. To go back to the old primary, run \`${confirm} --accept-loss\`, and then \`etcd-syncer failback --common-revision=0\`, which saves and overwrites the standby`;
  });
}
