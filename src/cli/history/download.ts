import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { saveSnapshot } from '../../download/save-snapshot.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import type { Workspace } from '../../history/replay/workspace.ts';
import type { LiveCluster } from '../pair/live-cluster.ts';

/** Saves a snapshot of the cluster in `dir`, and returns its path. */
export async function downloadCluster(
  { context, clusterId }: LiveCluster,
  dir: string,
  workspace: Workspace,
): Promise<string> {
  const { signal } = workspace;
  using client = await sourceCluster(context).connect({ clusterId });
  const sizes = await DatabaseSizes.open(context);
  const policy = transferPolicyOf(context);
  try {
    // After a linearizable read, this member has every acknowledged write.
    await client.range({ key: Uint8Array.of(0), count_only: true });
    return await saveSnapshot({ client, sizes, dir, policy, signal });
  } catch (cause) {
    const { code, message } = toSyncerError(cause);
    if (code !== 'SOURCE_PERMISSION') throw cause;
    const text = `${message}. Reading past revisions takes a snapshot, which needs the root role. With a snapshot that root has saved, pass --snapshot instead`;
    throw new SyncerError(code, text, {}, { cause });
  } finally {
    sizes.close();
  }
}
