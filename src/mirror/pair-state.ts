import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Side } from '../base/model/side.ts';
import { filterHash } from '../checkpoint/checkpoint.ts';
import { isRehearsing, promotionRecordOf } from '../checkpoint/stage.ts';
import { isActive, readClusterCheckpoints } from '../checkpoint/upstream.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { Config } from '../config/options.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { unlessDenied } from '../etcd/client/grpc-errors.ts';
import { factsOf, type PairAnswers } from '../modes/live-cluster.ts';
import { localRehearsal } from './rehearsal/local-record.ts';

/* Tells a command the state of a pair from its checkpoints, without a service. */

export function findPrimary(
  config: Config,
  { sourceId, source, destination }: PairAnswers,
): Side | undefined {
  const facts = factsOf(destination);
  if (facts === undefined) return undefined;
  const filter = filterHash(keyFilterOf(config));
  const forward = facts.checkpoints.find(each =>
    sourceId === undefined ? each.policy.filter === filter : each.clusterId === sourceId,
  );
  // With the configuration of an earlier direction, the later promotion counts.
  const back = factsOf(source)?.checkpoints.find(each => each.clusterId === facts.clusterId);
  if (forward && (isActive(forward) || forward.stage.kind === 'rehearsing')) return 'source';
  if (back && (isActive(back) || back.stage.kind === 'rehearsing')) return 'destination';
  return (promotionRecordOf(forward)?.atMs ?? 0) > (promotionRecordOf(back)?.atMs ?? 0)
    ? 'destination'
    : 'source';
}

export async function isStandbyRehearsing(config: Config, standby: EtcdClient): Promise<boolean> {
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
