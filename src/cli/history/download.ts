import { rm } from 'node:fs/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import { printable } from '../../base/util/printable.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { namesOf } from '../../clusters/majority/tally.ts';
import { Voters } from '../../clusters/majority/voters.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { saveIntactSnapshot } from '../../download/intact-snapshot.ts';
import type { SaveOptions } from '../../download/save-snapshot.ts';
import { nameSender } from '../../download/senders.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import type { Workspace } from '../../history/replay/workspace.ts';
import type { LiveCluster } from '../pair/live-cluster.ts';
import { print } from '../terminal/print.ts';
import { confirmDownload } from './confirm-download.ts';

/**
 * Saves a verified snapshot of the cluster in `dir`, and returns its path. Warns unless another member
 * confirms it, and throws STANDBY_SOURCE_DIVIDED if members differ and none has a majority.
 */
export async function downloadCluster(
  { context, clusterId, lacksQuorum }: LiveCluster,
  dir: string,
  workspace: Workspace,
): Promise<string> {
  const { signal } = workspace;
  using client = await sourceCluster(context).connect({ clusterId });
  client.requiresLeader = !lacksQuorum;
  const sizes = await DatabaseSizes.open(context);
  // The command reports its progress itself, so the download's routine lines are for debugging.
  const { level } = context.logger;
  const logger = context.logger.child({}, { level: level === 'info' ? 'warn' : level });
  const policy = transferPolicyOf({ config: context.config, logger });
  // A snapshot needs the root role, which may read any key.
  using voters = new Voters({ client, clusterId, readableKey: toByteString(EMPTY_BYTES), logger });
  try {
    // After a linearizable read, this member has every acknowledged write.
    if (!lacksQuorum) await client.range({ key: Uint8Array.of(0), count_only: true });
    const options = { client, sizes, dir, policy, signal };
    if (!lacksQuorum) return await saveConfirmed(options, voters);
    const { file, meta, memberId } = await saveIntactSnapshot({
      ...options,
      prefersAdvanced: true,
    });
    const name = await nameSender(client, memberId);
    warn(
      `the cluster has no quorum. This is the data of ${name} up to revision ${meta.revision}, which may be behind the members that do not respond, and which no other member has confirmed.`,
    );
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

async function saveConfirmed(options: SaveOptions, voters: Voters): Promise<string> {
  const { client, signal } = options;
  // The next compaction may delete the wanted revisions, so the download does not wait for the other members.
  let [download] = await Promise.all([saveIntactSnapshot(options), voters.connect()]);
  let result = await confirmDownload(download, voters, signal);
  const other = result.differing.map(({ id }) => voters.clientOf(id)).find(Boolean);
  if (result.outcome === 'refuted' && other !== undefined) {
    const outvoted = download.memberId;
    await rm(download.file);
    download = await saveIntactSnapshot({ ...options, client: other });
    result = await confirmDownload(download, voters, signal, outvoted);
  }
  if (result.isConfirmed && result.differing.length === 0) return download.file;
  const name = await nameSender(client, download.memberId);
  if (result.differing.length === 0) {
    const reasons = result.failures.join('; ');
    warn(`this is the data of ${name}, and no other member has confirmed it (${reasons}).`);
  } else if (result.isConfirmed) {
    warn(
      `the data of ${namesOf(result.differing)} differs from the majority's, so ${name} was read. See \`etcd-syncer explain STANDBY_SOURCE_DIVIDED\`.`,
    );
  } else {
    const text = `the data of ${name} differs from that of ${namesOf(result.differing)}, and no majority has confirmed either. Before etcd compacts, run \`etcdctl snapshot save\` at each member, and pass the file that you trust as --snapshot`;
    throw new SyncerError('STANDBY_SOURCE_DIVIDED', text);
  }
  return download.file;
}

function warn(text: string): void {
  print(process.stderr, `warning: ${printable(text)}\n`);
}
