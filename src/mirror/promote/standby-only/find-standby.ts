import { errorText } from '../../../base/errors/errors.ts';
import { utf8ToByteString } from '../../../base/model/bytes.ts';
import { isOpened, promotionRecordOf, seedingOf } from '../../../checkpoint/stage.ts';
import { isActive } from '../../../checkpoint/upstream.ts';
import type { Context } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import { reverseConfig } from '../../../config/reverse.ts';
import { ClusterReader } from '../../failback/cluster-reader.ts';
import { canReverse } from '../../failback/reverse-options.ts';
import { timeOf } from '../../guards/latest-failback.ts';
import { listRecords, type StoredRecord } from './record.ts';

type Records = readonly Pick<StoredRecord, 'checkpoint' | 'isWrapped'>[];

/**
 * Returns the options in the order that has the standby as the destination. A failback reverses a
 * pair without changing its options, and the data directory that knew of it may be lost.
 */
export async function towardsStandby(context: Context): Promise<Config> {
  const { config, logger } = context;
  if (config.mode !== 'mirror' || !canReverse(config) || config.destEndpoints.length === 0)
    return config;
  using reader = new ClusterReader(context);
  const read = async (side: 'source' | 'destination'): Promise<Records | undefined> => {
    try {
      const client = await reader.client(side);
      const prefix = utf8ToByteString(config.checkpointPrefix);
      return await listRecords(client, prefix);
    } catch (error) {
      logger.debug({ side, reason: errorText(error) }, 'could not read checkpoints');
      return undefined;
    }
  };
  const atDestination = await read('destination');
  // The usual failover does not wait for a source that is down.
  if (atDestination?.some(awaitsPromotion)) return config;
  const atSource = (await read('source')) ?? [];
  const endpoints = config.sourceEndpoints.join();
  if (isSourceTheStandby(atSource, atDestination)) {
    logger.warn({ endpoints }, 'a failback has made the cluster at --source-endpoints the standby');
    return reverseConfig(config);
  }
  if (atDestination === undefined && atSource.some(({ checkpoint }) => isOpened(checkpoint)))
    logger.warn({ endpoints }, 'the cluster at --source-endpoints has already been promoted');
  return config;
}

/**
 * A finished promotion at the source says nothing while the destination is down: that may have become
 * its standby since. Pure.
 *
 * @param atDestination undefined if that cluster does not respond
 */
export function isSourceTheStandby(atSource: Records, atDestination: Records | undefined): boolean {
  return atSource.some(record => {
    const { checkpoint } = record;
    if (
      checkpoint?.policy.followsFailback !== true &&
      seedingOf(checkpoint)?.savedRevision === undefined
    )
      return false;
    const promotionRecord = promotionRecordOf(checkpoint);
    const isUnfinished =
      promotionRecord?.kind === 'promoted' && promotionRecord.openMs === undefined;
    if (atDestination === undefined) return awaitsPromotion(record) || isUnfinished;
    const ended = atDestination.map(each => each.checkpoint).filter(each => isOpened(each));
    return ended.some(each => (checkpoint?.policy.history ?? 0) > timeOf(each));
  });
}

export function awaitsPromotion({ checkpoint, isWrapped }: Records[number]): boolean {
  return isWrapped || (checkpoint !== undefined && isActive(checkpoint));
}
