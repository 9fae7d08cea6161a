import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { saveIntactSnapshot } from '../../download/intact-snapshot.ts';
import { nameSender } from '../../download/senders.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import type { Workspace } from '../../history/replay/workspace.ts';
import type { LiveCluster } from '../pair/live-cluster.ts';

/** Saves a verified snapshot of the cluster in `dir`, and returns its path. */
export async function downloadCluster(
  { context, clusterId, lacksQuorum }: LiveCluster,
  dir: string,
  workspace: Workspace,
): Promise<string> {
  const { signal } = workspace;
  using client = await sourceCluster(context).connect({ clusterId });
  client.requiresLeader = !lacksQuorum;
  const sizes = await DatabaseSizes.open(context);
  const policy = transferPolicyOf(context);
  try {
    // After a linearizable read, this member has every acknowledged write.
    if (!lacksQuorum) await client.range({ key: Uint8Array.of(0), count_only: true });
    const options = { client, sizes, dir, policy, signal, prefersAdvanced: lacksQuorum === true };
    const { file, meta, memberId } = await saveIntactSnapshot(options);
    if (lacksQuorum) {
      const name = await nameSender(client, memberId);
      process.stderr.write(
        `warning: the cluster has no quorum. This is the data of ${name} up to revision ${meta.revision}, which may be behind the members that do not respond.\n`,
      );
    }
    return file;
  } catch (cause) {
    const { code, message } = toSyncerError(cause);
    if (code !== 'SOURCE_PERMISSION') throw cause;
    const text = `${message}. Reading past revisions takes a snapshot, which needs the root role. With a snapshot that root has saved, pass --snapshot instead`;
    throw new SyncerError(code, text, {}, { cause });
  } finally {
    sizes.close();
  }
}
