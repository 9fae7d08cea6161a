import { utf8ToByteString } from '../../base/model/bytes.ts';
import { isSuccessor } from '../../base/util/successor-id.ts';
import type { Config } from '../../config/options.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import { learnerRecordKey } from '../ha/leader-key.ts';
import { readLearnerRecord } from '../ha/learner-record.ts';

/** A direction that has ended. */
export interface EndedDirection {
  readonly source: EtcdClient;
  readonly sourceId: bigint;
  readonly destination: EtcdClient;
  /** As its checkpoint names it. */
  readonly learnerId?: bigint | undefined;
}

/**
 * Lists a source's learners: those that the ended direction left behind, and all others. Its
 * destination has recorded the former, so no data directory is needed.
 */
export async function findLearners(config: Config, ended: EndedDirection) {
  const key = learnerRecordKey(utf8ToByteString(config.checkpointPrefix), ended.sourceId);
  const { record } = await readLearnerRecord(ended.destination, key);
  const ids = [ended.learnerId, record?.memberId];
  const urls = [
    ...(record?.peerUrls ?? []),
    ...(config.source === 'raft' ? advertiseUrls(config) : []),
  ];
  const stale: bigint[] = [];
  const others: bigint[] = [];
  for (const { ID, isLearner, peerURLs } of (await ended.source.memberList()).members) {
    const isStale =
      ids.some(id => id === toId(ID) || isSuccessor(toId(ID), id)) ||
      peerURLs?.some(url => urls.includes(url));
    if (isLearner) (isStale ? stale : others).push(toId(ID));
  }
  return { stale, others };
}

export async function removeOwnLearners(config: Config, ended: EndedDirection): Promise<void> {
  for (const id of (await findLearners(config, ended)).stale) {
    try {
      await ended.source.memberRemove(id);
    } catch (error) {
      if (!isEtcdError(error, 'member not found')) throw error;
    }
  }
}
