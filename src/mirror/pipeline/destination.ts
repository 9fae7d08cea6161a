import { rm } from 'node:fs/promises';
import { errorText, type SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { readHighestEpoch } from '../../clusters/primary/highest-epoch.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { Config } from '../../config/options.ts';
import {
  ETCD_DEFAULT_REQUEST_BYTES,
  ETCD_DEFAULT_TXN_OPS,
  type TxnLimits,
  txnLimits,
  widenedLimits,
} from '../../config/txn-limits.ts';
import { type TransferPolicy, transferPolicyOf } from '../../download/transfer-policy.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { maxRequestBytes, maxTxnOps } from '../../etcd/client/request-limits.ts';
import { downloadSnapshot } from '../../old-source/save.ts';
import { Saves } from '../../storage/saves/saves.ts';
import { readSavedUsers } from '../failback/carried-auth.ts';
import { hashesOf } from '../guards/latest-failback.ts';
import { newWriterName } from '../guards/roll-call.ts';
import type { AccessOptions } from '../writer/auth/access-guard.ts';
import { AuthWriter } from '../writer/auth/auth-writer.ts';
import { HeldAuthFiles } from '../writer/auth/held-auth.ts';
import { LeaseKeeper } from '../writer/leases/lease-keeper.ts';
import type { DestinationParts } from '../writer/parts.ts';
import { RecentDeletes } from '../writer/recent-deletes.ts';
import { DestinationWriter, type WriterOptions } from '../writer/writer.ts';

/** The destination's writer and the components it uses. */
export interface Destination
  extends Pick<DestinationParts, 'client' | 'filter' | 'leases' | 'auth'> {
  readonly writer: DestinationWriter;
  readonly recentDeletes: RecentDeletes;
}

type DestinationEvents = Pick<
  WriterOptions,
  'onConfirmed' | 'onStateNeeded' | 'onBatch' | 'onRetry' | 'onRecovered' | 'onRevision' | 'fence'
> &
  AccessOptions & {
    /** Called with errors that do not stop replication. */
    readonly onError?: (error: SyncerError) => void;
  };

/**
 * Builds the writer that sends the source's changes to the destination, with its helpers for key
 * filtering, leases, and users and roles. Throws CONFIG_INVALID if the filters or limits are
 * unusable.
 *
 * @param clusterId the ID of the source cluster
 */
export function buildDestination(
  config: Config,
  client: EtcdClient,
  clusterId: bigint,
  logger: Logger,
  { onError, ...events }: DestinationEvents,
): Destination {
  const checkpointPrefix = utf8ToByteString(config.checkpointPrefix);
  const filter = keyFilterOf(config);
  const leases: LeaseKeeper = new LeaseKeeper(
    client,
    config.leaseTtlFloor,
    logger,
    id => writer.onLeaseLost(id),
    onError,
  );
  const auth =
    config.auth === 'skip'
      ? undefined
      : new AuthWriter({
          client,
          logger,
          keepUsers: config.destKeepUsers,
          held: new HeldAuthFiles(config.dataDir.heldAuth),
          savedUsers: revision => readSavedUsers(config.dataDir, revision, logger),
          onUnanswered: subject => writer.onAuthUnanswered(subject),
        });
  const recentDeletes = new RecentDeletes(config.dataDir, logger);
  const limits = txnLimits(config.maxTxnOps, config.maxRequestBytes, filter.sharesKeys);
  const saves = new Saves(config.dataDir);
  const writer: DestinationWriter = new DestinationWriter({
    client,
    leases,
    auth,
    filter,
    limits,
    recentDeletes,
    saves,
    readUsers: signal => readUsers(client, saves, transferPolicyOf({ config, logger }), signal),
    measureLimits: () => measureLimits(config, limits, client, logger),
    clusterId,
    checkpointKey: checkpointKey(checkpointPrefix, clusterId),
    onNonempty: config.onNonempty,
    reversedFrom: config.hasSwappedLogins ? hashesOf(config.sourceEndpoints) : undefined,
    hasSeenPromotion: async () => (await readHighestEpoch({ config, logger })) > 0,
    skipCompaction: config.skipCompaction,
    writerName: newWriterName(),
    logger,
    onError,
    ...events,
  });
  return { client, filter, leases, auth, writer, recentDeletes };
}

/** The snapshot goes into an unfinished save, which expires if a crash leaves it behind. */
export async function readUsers(
  client: EtcdClient,
  saves: Saves,
  policy: TransferPolicy,
  signal: AbortSignal,
): Promise<AuthState['users']> {
  const folder = await saves.create();
  const from = { client, name: 'the standby', revision: 0 };
  try {
    await using snapshot = await downloadSnapshot({ from, policy, folder, signal });
    return snapshot.meta.auth.users;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Measures the limits that the options leave at their defaults. The others are the operator's choice. */
async function measureLimits(
  config: DestinationConfig,
  configured: TxnLimits,
  client: EtcdClient,
  logger: Logger,
): Promise<TxnLimits> {
  try {
    const ops = config.maxTxnOps === ETCD_DEFAULT_TXN_OPS ? await maxTxnOps(client) : undefined;
    const isDefaultSize = config.maxRequestBytes === ETCD_DEFAULT_REQUEST_BYTES;
    const bytes = isDefaultSize ? await maxRequestBytes(client) : undefined;
    return widenedLimits(configured, { txnOps: ops?.value, requestBytes: bytes?.value });
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not measure the standby's request limits");
    return configured;
  }
}
