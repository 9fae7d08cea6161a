import { rm } from 'node:fs/promises';
import { SyncerError } from '../../../../base/errors/errors.ts';
import { orAborted } from '../../../../base/util/or-aborted.ts';
import { pause, withTimeout } from '../../../../base/util/pause.ts';
import type { Majority } from '../../../../clusters/majority/majority.ts';
import { type Permit, requirePermit } from '../../../../clusters/overwrite/gate.ts';
import type { RunContext } from '../../../../config/context.ts';
import { saveAgreedSnapshot } from '../../../../download/agreed-snapshot.ts';
import type { DatabaseSizes } from '../../../../download/database-sizes.ts';
import { transferPolicyOf } from '../../../../download/transfer-policy.ts';
import type { TransferProgress } from '../../../../download/transfer-progress.ts';
import { stageSnapshot } from '../../../../download/verified-snapshot.ts';
import type { EtcdClient } from '../../../../etcd/client/etcd-client.ts';
import { listMembers } from '../../../../learner/membership/source-members.ts';
import type { Storage } from '../../../../storage/data-dir/storage.ts';

/** How long the learner may take to receive the snapshot's last entry. */
const ARRIVAL_MS = 30_000;
const POLL_MS = 20;

export interface RepairSupply {
  readonly permit: Permit<'repair'>;
  /** Of a member that `majority` has just agreed with. */
  readonly client: EtcdClient;
  readonly majority: Majority;
}

export interface RepairSnapshotOptions extends RepairSupply {
  readonly sizes: DatabaseSizes;
  readonly storage: Storage;
  readonly learnerId: bigint;
  /** Returns the last index that is in the log and known to be committed. */
  readonly committed: () => number;
  readonly progress: TransferProgress;
  readonly signal: AbortSignal;
}

/**
 * Downloads a snapshot that is newer than every entry committed so far, and adds it to the pending
 * snapshots. Unlike one from the leader, it leaves the log alone: the entries are right, and only
 * their computed results are not. Returns its index.
 */
export async function fetchRepairSnapshot(
  context: RunContext,
  options: RepairSnapshotOptions,
): Promise<number> {
  const { client, majority, sizes, storage, learnerId, committed, progress, signal } = options;
  const { log, snapshots, settled } = storage;
  const minIndex = committed() + 1;
  await orAborted(client.requireRoot(), signal);
  const { members } = await orAborted(listMembers(client), signal);
  // An idle source would send a snapshot at the state's own index, which would never be installed.
  await orAborted(client.addRaftEntry(), signal);
  const { agreement, ...snapshot } = await saveAgreedSnapshot(majority, {
    client,
    sizes,
    dir: snapshots.dir,
    policy: transferPolicyOf(context),
    onProgress: (bytes, total) => progress.report(bytes, total),
    signal,
  });
  try {
    // Behind a load balancer, the snapshot may have come from another member than the permit was for.
    requirePermit({ kind: 'repair', majority: agreement }, 'SOURCE_UNREACHABLE');
    const { meta } = snapshot;
    // etcd 3.4 stores no term, and only the index of the last entry that wrote a key.
    const index = meta.term === 0 ? Math.max(meta.index, minIndex) : meta.index;
    const arrival = withTimeout(signal, ARRIVAL_MS);
    while (committed() < index) await pause(POLL_MS, arrival);
    const term = log.termAt(index);
    const isInLog = term !== undefined && (meta.term === 0 || meta.term === term);
    if (!isInLog || index < minIndex || !meta.membership.members.has(learnerId)) {
      const text = `the snapshot from ${client.endpoint} does not continue the log that etcd-syncer has received`;
      throw new SyncerError('SNAPSHOT_FOREIGN', text);
    }
    // The next start would otherwise restart the log after the snapshot.
    await log.sync();
    await settled.forgetUpTo(index);
    signal.throwIfAborted();
    // Before 3.6, the members in the database may be outdated. A grpc-proxy lists only itself.
    const membership = members.some(({ id }) => id === learnerId)
      ? { ...meta.membership, members: new Map(members.map(member => [member.id, member])) }
      : undefined;
    await stageSnapshot(snapshots, { ...snapshot, position: { index, term }, membership });
    snapshots.markAgreed(index);
    await context.history?.addBase(log, index);
    return index;
  } finally {
    await rm(snapshot.file, { force: true });
  }
}
