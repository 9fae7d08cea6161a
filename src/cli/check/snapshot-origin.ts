import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { IdentifiedSource } from '../../base/model/source-identity.ts';
import type { Context } from '../../config/context.ts';
import { clusterIdOfSnapshot } from '../../download/verified-snapshot.ts';
import type { SnapshotMeta } from '../../storage/snapshot/snapshot-file.ts';
import { commandIn } from '../modes.ts';
import { printNote } from '../terminal/command-io.ts';

/**
 * Returns the ID of the primary whose snapshot `check` was given. A snapshot does not name its cluster,
 * so its members are compared with the primary's. Throws SNAPSHOT_FOREIGN if they have none in common.
 *
 * @param given --cluster-id
 */
export async function primaryOfSnapshot(
  context: Context,
  meta: SnapshotMeta,
  given: bigint | undefined,
): Promise<bigint> {
  const known = given ?? (await context.config.dataDir.clusterId());
  // `restore` writes a snapshot without members.
  const primary =
    meta.membership.members.size === 0
      ? 'the file lists no members'
      : await identifyPrimary(context, known);
  if (typeof primary !== 'string') return clusterIdOfSnapshot(meta, primary);
  if (known === undefined) {
    const text = `the snapshot's cluster is not known, because ${primary}: give the primary's ID with --cluster-id`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  printNote(`assuming that the snapshot is of cluster ${known.toString(16)}, because ${primary}`);
  return known;
}

/** The primary may be lost, which is a reason to compare with a snapshot. Returns why it cannot tell. */
async function identifyPrimary(
  context: Context,
  known: bigint | undefined,
): Promise<IdentifiedSource | string> {
  const { config } = context;
  if (config.sourceEndpoints.length + config.sourcePeers.length === 0)
    return '--source-endpoints is not set';
  try {
    const primary = await commandIn(config, 'check --snapshot').identifySource(context);
    if (known !== undefined && primary.clusterId !== known)
      return `cluster ${primary.clusterId.toString(16)} responds at the primary's addresses`;
    return primary.memberIds.length > 0 ? primary : 'the primary does not list its members';
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return `the primary's members could not be read (${errorText(error)})`;
  }
}
