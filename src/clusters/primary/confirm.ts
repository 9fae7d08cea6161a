import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import type { Context } from '../../config/context.ts';
import { liftWriteFence } from '../../etcd/client/write-fence.ts';
import { destinationCluster, sourceCluster } from '../cluster.ts';
import {
  type ClusterView,
  decidePrimary,
  otherSide,
  type PairView,
  standbyState,
  unseen,
  withoutSwitchedSource,
} from './decide.ts';
import { readHighestEpoch } from './highest-epoch.ts';
import type { PairAccess } from './pair-access.ts';
import { confirmationCommand, nextEpoch, type PrimaryRecord } from './record.ts';

/** Clients are waiting for the promoted cluster, and the old primary may be lost. */
const OLD_PRIMARY_MS = 1_000;

interface Confirmation {
  readonly primary: Side;
  readonly record: PrimaryRecord;
}

interface ConfirmationRequest {
  readonly primary: bigint;
  /** Needed if that cluster is down and no single record names it, or if the primary is new to the pair. */
  readonly standby: bigint | undefined;
  readonly acceptLoss: boolean;
  readonly dryRun: boolean;
}

/**
 * Writes an open record that names a cluster, on the operator's word. `loss` is set if the record takes
 * clients away from later data, which throws DEST_PROMOTED unless the request accepts it.
 */
export async function confirmPrimary(
  context: Context,
  access: PairAccess,
  request: ConfirmationRequest,
  signal: AbortSignal,
): Promise<{ readonly epoch: number; readonly loss: string | undefined }> {
  const found = new AbortController();
  const until = AbortSignal.any([signal, found.signal]);
  const read = async (side: Side): Promise<ClusterView> => {
    if (side === 'source' && !access.hasSource) return unseen(request.standby);
    try {
      const view = await access.read(side, until);
      if (side === 'destination' && view.clusterId === request.primary)
        setTimeout(() => found.abort(), OLD_PRIMARY_MS).unref();
      return view;
    } catch (error) {
      signal.throwIfAborted();
      const reason = found.signal.aborted ? 'no response' : errorText(error);
      context.logger.warn({ reason }, `could not read the primary record at the ${side}`);
      return unseen(request.standby);
    }
  };
  const [source, destination] = await Promise.all([read('source'), read('destination')]);
  const highestEpoch = await readHighestEpoch(context);
  const pair = { source, destination };
  const { primary, record } = planConfirmation(
    pair,
    request.primary,
    nextEpoch(Date.now(), highestEpoch),
    await storedIdOf(context, destination.clusterId === request.primary ? 'source' : 'destination'),
  );
  if (request.standby === undefined && pair[primary].records.length === 0)
    await refuseStranger(context, primary, record);
  const loss = findLoss(pair, { primary, record }, highestEpoch);
  if (loss !== undefined && !request.acceptLoss)
    throw new SyncerError('DEST_PROMOTED', `${loss}. ${describeAlternatives({ primary, record })}`);
  if (!request.dryRun) await access.use(primary, liftWriteFence, signal);
  const { epoch } = request.dryRun ? record : await access.write(primary, record, signal);
  if (epoch === record.epoch) return { epoch, loss };
  throw new SyncerError(
    'PROMOTE_UNDER_WAY',
    'the primary record has just changed: see `etcd-syncer status`',
  );
}

/** Without a record, only the operator can tell a restored cluster from an unrelated one at its address. */
async function refuseStranger(
  context: Context,
  side: Side,
  { primary, standby }: PrimaryRecord,
): Promise<void> {
  const expected = await storedIdOf(context, side);
  if (expected === undefined || expected === primary) return;
  const text = `the ${side} of this pair is cluster ${expected.toString(16)}, not ${primary.toString(16)}. If a restore has changed its ID, add --cluster-id=${standby.toString(16)}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** In replica mode, only the learner has the source's ID for a while after it has joined. */
async function storedIdOf(context: Context, side: Side): Promise<bigint | undefined> {
  if (side === 'destination') return await destinationCluster(context).storedId();
  return (await sourceCluster(context).storedId()) ?? (await context.config.dataDir.clusterId());
}

/**
 * Throws CONFIG_INVALID if the cluster is not one of the pair, and PROMOTE_INCONSISTENT if it is a
 * standby. Pure.
 *
 * @param storedId the other cluster's ID, according to the data directory
 */
export function planConfirmation(
  answers: PairView,
  clusterId: bigint,
  nowMs: number,
  storedId?: bigint,
): Confirmation {
  const pair = withoutSwitchedSource(answers);
  const name = `cluster ${clusterId.toString(16)}`;
  const sides = (['destination', 'source'] as const).filter(
    side => pair[side].clusterId === clusterId,
  );
  if (sides.length === 0) {
    const text = `${name} responds neither at --source-endpoints nor at --dest-endpoints`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const primary = sides.find(side => standbyState(pair, side) === undefined);
  if (primary === undefined) {
    const text = `${name} is a standby, is in a rehearsal, or has an unfinished promotion: promote it first`;
    throw new SyncerError('PROMOTE_INCONSISTENT', text);
  }
  const standby =
    pair[otherSide(primary)].clusterId ?? onlyPartner(pair[primary].records, clusterId) ?? storedId;
  if (standby === undefined) {
    const text = `the ID of the other cluster does not follow from the records at ${name}: give it with --cluster-id`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const epochs = [...pair.source.records, ...pair.destination.records].map(({ epoch }) => epoch);
  const epoch = nextEpoch(nowMs, ...epochs);
  // What the promotion has found stays valid while the latest record names the same primary.
  const { primary: named, record: latest } = decidePrimary(pair);
  const { commonRevision, differingMembers } = (named === primary ? latest : undefined) ?? {};
  const record = { primary: clusterId, standby, epoch, commonRevision, differingMembers };
  return { primary, record: { ...record, cause: 'confirmation', isOpen: true } };
}

/**
 * Returns why the confirmed cluster would lack writes that clients have made at the other one. Pure.
 *
 * @param highestEpoch the highest epoch that the service has read
 */
export function findLoss(
  answers: PairView,
  { primary: side, record }: Confirmation,
  highestEpoch: number,
): string | undefined {
  const pair = withoutSwitchedSource(answers);
  const other = otherSide(side);
  const [name, otherName] = [record.primary, record.standby].map(
    id => `cluster ${id.toString(16)}`,
  );
  const hasReached = (epoch: number): boolean => pair[side].records.some(own => own.epoch >= epoch);
  if (pair[other].term === undefined) {
    if (side === 'destination' || highestEpoch === 0 || hasReached(highestEpoch)) return undefined;
    return `${name} lacks the latest primary record, so ${otherName}, which could not be read, may have later writes`;
  }
  const { primary, record: latest } = decidePrimary(pair);
  if (primary !== other || latest === undefined || standbyState(pair, other)) return undefined;
  // If a promotion's record was never written or is lost, the latest record is the one from before
  // the promotion. It names the source, but does not show that the source has later writes.
  if (side === 'destination' && (hasReached(latest.epoch) || latest.epoch < highestEpoch))
    return undefined;
  return `${otherName} became the primary after ${name}, which lacks the writes made since then`;
}

function describeAlternatives({ primary: side, record }: Confirmation): string {
  const [id, otherId] = [record.primary, record.standby].map(each => each.toString(16));
  const swapped = confirmationCommand({ primary: record.standby, standby: record.primary });
  const undo = `To take the promotion back and save those writes, run \`etcd-syncer promote --undo --cluster-id=${otherId}\`.`;
  return [
    `To let clients use cluster ${otherId}, run \`${swapped}\`.`,
    ...(side === 'source' ? [undo] : []),
    `To move clients to cluster ${id} without those writes, add --accept-loss`,
  ].join(' ');
}

function onlyPartner(records: readonly PrimaryRecord[], id: bigint): bigint | undefined {
  const [only, another] = records.filter(({ primary, standby }) => [primary, standby].includes(id));
  if (only === undefined || another !== undefined) return undefined;
  return only.primary === id ? only.standby : only.primary;
}
