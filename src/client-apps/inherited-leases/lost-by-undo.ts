import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseDetails, leaseIds, visibleLeaseIds } from '../../etcd/client/leases.ts';
import { nameLease } from './name-lease.ts';
import { describeLease, type NamedLease } from './report.ts';

/* Clients that have moved to a promoted cluster no longer renew their leases at the source. */

const MAX_LOOKUPS = 2_000;
const LOOKUPS_IN_FLIGHT = 64;
const SHOWN_LEASES = 3;
const CONSEQUENCE =
  'The undo deletes their keys, such as registrations and locks: restart their owners afterwards, or run `etcd-syncer failback` instead';

type LeaseReader = Pick<EtcdClient, 'leases' | 'leaseTimeToLive'>;

/** Returns the warning for the plan that takes back a real promotion. */
export async function warnOfLostLeases(context: Context, standby: LeaseReader): Promise<string[]> {
  const { config } = context;
  if (config.source === 'zookeeper') return [];
  const { destinationPrefixes } = keyFilterOf(config);
  const ownPrefix = utf8ToByteString(config.checkpointPrefix);
  const isReplicated = (key: ByteString): boolean =>
    !key.startsWith(ownPrefix) && destinationPrefixes.some(prefix => key.startsWith(prefix));
  const unknown = (reason: string): string[] => [
    `could not check which leases have expired at the primary (${reason}). ${CONSEQUENCE}`,
  ];
  if (config.sourceEndpoints.length === 0) return unknown('--source-endpoints is not set');
  try {
    using source = await sourceCluster(context).connect();
    return await describeLostLeases(source, standby, isReplicated);
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return unknown(error.message);
  }
}

export async function describeLostLeases(
  source: LeaseReader,
  standby: LeaseReader,
  isReplicated: (key: ByteString) => boolean,
): Promise<string[]> {
  const alive = await leaseIds(standby);
  const kept = await visibleLeaseIds(source, () => alive);
  const missing = alive.filter(id => !kept.has(id));
  const lost: NamedLease[] = [];
  await inParallel(missing.slice(0, MAX_LOOKUPS), LOOKUPS_IN_FLIGHT, async id => {
    const { granted = 0, keys = [] } = (await leaseDetails(standby, id)) ?? {};
    if (keys.some(isReplicated)) lost.push(nameLease(id, granted, keys.filter(isReplicated)));
  });
  const unexamined = Math.max(0, missing.length - MAX_LOOKUPS);
  if (lost.length + unexamined === 0) return [];
  const count = `${unexamined > 0 ? 'up to ' : ''}${formatCountOf(lost.length + unexamined, 'lease')}`;
  const examples = lost.slice(0, SHOWN_LEASES).map(describeLease).join(', ');
  return [
    `the primary lacks ${count} of the promoted cluster${examples && `, including ${examples}`}. ${CONSEQUENCE}`,
  ];
}
