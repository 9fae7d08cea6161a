import { disarm, shrinkTo, TIGHT, targetBytes } from '../../client-apps/free-quota.ts';
import type { AskGate } from '../../client-apps/test-keys.ts';
import { TestKeys } from '../../client-apps/test-keys.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { Maintenance } from '../../etcd/client/maintenance.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { ownershipOf } from '../../ownership/ownership.ts';
import { faultIn } from '../guards/destination-health.ts';
import { readQuota } from '../pipeline/read-quota.ts';
import { type PromotedStandby, passGate } from './evidence.ts';

/* Frees the part of the standby's quota that a rehearsal's test has used. */

/** etcd compares the file's size with the quota, so above this share the file has to shrink. */
const FULL = 0.9;
const REMEDY =
  "delete the test's keys there and run etcdctl's `compact` and `defrag --cluster`, or raise --quota-backend-bytes. Then run `etcdctl alarm disarm`";

/** /status asks every few seconds, and the search reads every key. */
const searches = new WeakMap<EtcdClient, { revision: number; isForeign: boolean }>();

/** Says why only the operator can clear the standby's NOSPACE alarm. Changes nothing. */
export async function findSpaceBlocker(
  standby: PromotedStandby,
  { header, dbSize }: pb.StatusResponse,
): Promise<SyncerError | undefined> {
  const { client } = standby;
  const revision = toNumber(header?.revision);
  if (searches.get(client)?.revision !== revision) {
    const isForeign = await testKeysOf(standby).foreignExceed(TIGHT * toNumber(dbSize));
    searches.set(client, { revision, isForeign });
  }
  if (searches.get(client)?.isForeign) return full('its new keys may belong to other writers');
  using members = await Maintenance.connect(client);
  if (members.unlisted.length === 0) return undefined;
  return full(`--dest-endpoints does not lead to ${members.unlisted.join(', ')}`);
}

/** Does nothing while the standby has room. Throws DEST_NOSPACE if its alarm cannot be cleared. */
export async function makeRoom(standby: PromotedStandby): Promise<void> {
  const { context, client, checkpoint, signal } = standby;
  const status = await client.status();
  const hasAlarm = faultIn(status)?.code === 'DEST_NOSPACE';
  const bytes = toNumber(status.dbSize);
  const knownQuota = await readQuota(context, status);
  const quota = knownQuota ?? (hasAlarm ? bytes : Number.POSITIVE_INFINITY);
  const isFull = hasAlarm || bytes > FULL * quota;
  // A compaction also takes the history of other tenants.
  const isDedicated = ownershipOf(keyFilterOf(context.config), checkpoint).leases;
  if (!(isFull || (isDedicated && toNumber(status.dbSizeInUse) > TIGHT * quota))) return;
  context.logger.warn({ bytes, quota }, "freeing the space that the rehearsal's writes take");
  const testKeys = testKeysOf(standby);
  const askGate: AskGate = async () => (await passGate(standby))?.permit;
  if (!isFull) {
    await testKeys.discard('create_revision', askGate);
    using members = await Maintenance.connect(client);
    const permit = await askGate();
    if (permit) await orAborted(members.compact(permit), signal);
    return;
  }
  const options = { clients: [client], testKeys, keepsChanged: false, askGate, signal };
  const remaining = await shrinkTo(targetBytes(bytes, knownQuota), options);
  if (remaining === undefined) return;
  if (hasAlarm && remaining > FULL * quota)
    throw full("discarding the test's keys frees too little");
  await disarm(client);
}

function testKeysOf({ context, client, checkpoint, signal }: PromotedStandby): TestKeys {
  const filter = keyFilterOf(context.config);
  const { openRevision = Number.POSITIVE_INFINITY } = checkpoint.stage;
  const ownsKeys = ownershipOf(filter, checkpoint).keys;
  return new TestKeys({ client, filter, ownsKeys, openRevision, signal });
}

function full(reason: string): SyncerError {
  return new SyncerError(
    'DEST_NOSPACE',
    `the standby has reached its quota, and ${reason}: ${REMEDY}`,
  );
}
