import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Alignment, AlignOptions } from '../../check/pair.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { followedSources } from '../member-lists/standby-cluster.ts';

/**
 * Chooses the revisions at which the `check` command compares source and standby in replica mode.
 * Mirror mode looks up such a pair in its checkpoint key. Here both sides have equal revisions, so
 * the standby's current revision serves for both. A linearizable read at the standby waits for
 * everything that the source has committed, so it also proves that replication is running.
 */
export async function alignEqualRevisions(options: AlignOptions): Promise<Alignment> {
  const { destination, clusterId, readable, retryBudget } = options;
  const { members } = await retryBudget.run('list the members', () => destination.memberList());
  requireReplicaOf(
    (members ?? []).map(({ name }) => name ?? ''),
    clusterId,
  );
  const revision = (): Promise<number> =>
    retryBudget.run('read the standby', () => revisionOf(destination, readable));
  const isCurrent = async (): Promise<boolean> => (await revision()) > 0;
  return {
    ownership: { keys: true, leases: true },
    isWatched: false,
    pairs: {
      take: async () => {
        const current = await revision();
        return { index: 0, sourceRevision: current, destinationRevision: current };
      },
      reaches: isCurrent,
    },
    isReplicating: isCurrent,
  };
}

async function revisionOf(client: EtcdClient, readable: ByteString): Promise<number> {
  return (await readHeader(client, readable)).revision;
}

function requireReplicaOf(names: readonly string[], source: bigint): void {
  const [followed] = followedSources(names);
  if (followed === source.toString(16)) return;
  if (followed !== undefined) {
    const text = `the standby replicates cluster ${followed}, but the primary is cluster ${source.toString(16)}`;
    throw new SyncerError('STANDBY_OTHER_SOURCE', text);
  }
  const text = 'the standby is not a replica: it has not been seeded yet, or it has been promoted';
  throw new SyncerError('CHECK_NO_PAIR', text);
}
