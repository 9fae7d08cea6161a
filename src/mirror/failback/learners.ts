import { utf8ToByteString } from '../../base/model/bytes.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import { learnerRecordKey } from '../ha/leader-key.ts';
import { readLearnerRecord } from '../ha/learner-record.ts';
import type { Pair } from './pair.ts';
import { checkpointBetween } from './plan.ts';

/**
 * Lists the old source's learners: those that the ended direction left behind, and all others. The
 * promoted cluster has recorded the former, so no data directory is needed.
 */
export async function findLearners({ old, promoted, forward: { config } }: Pair) {
  const key = learnerRecordKey(utf8ToByteString(config.checkpointPrefix), old.clusterId);
  const { record } = await readLearnerRecord(promoted.client, key);
  const ids = [checkpointBetween(old, promoted)?.learnerId, record?.memberId];
  const urls = [
    ...(record?.peerUrls ?? []),
    ...(config.source === 'raft' ? advertiseUrls(config) : []),
  ];
  const stale: bigint[] = [];
  const others: bigint[] = [];
  for (const { ID, isLearner, peerURLs } of (await old.client.memberList()).members) {
    const isStale = ids.includes(toId(ID)) || peerURLs?.some(url => urls.includes(url));
    if (isLearner) (isStale ? stale : others).push(toId(ID));
  }
  return { stale, others };
}

export async function removeStaleLearners(pair: Pair): Promise<void> {
  for (const id of (await findLearners(pair)).stale) {
    try {
      await pair.old.client.memberRemove(id);
    } catch (error) {
      if (!isEtcdError(error, 'member not found')) throw error;
    }
  }
}
