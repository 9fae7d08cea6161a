import { nameLease } from '../../../client-apps/inherited-leases/name-lease.ts';
import { describeLease, MAX_NAMED_LEASES } from '../../../client-apps/inherited-leases/report.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import { formatCountOf } from '../../../base/util/units.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseDetails } from '../../../etcd/client/leases.ts';
import { NO_KEYS, withKey } from '../ephemeral-keys.ts';
import type { KeySample } from '../facts.ts';

const LOOKUPS_IN_FLIGHT = 64;

interface InspectionOptions {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  readonly mayStayRaised: (id: bigint, grantedTtl: number) => boolean;
  readonly signal: AbortSignal;
}

/** Reads each lease once, to sample its keys, and to warn of leases without their source TTL. */
export async function inspectLeases(
  ids: readonly bigint[],
  { client, filter, mayStayRaised, signal }: InspectionOptions,
): Promise<{ leased: KeySample; warnings: string[] }> {
  let leased = NO_KEYS;
  let raised = 0;
  const names: string[] = [];
  await inParallel(ids, LOOKUPS_IN_FLIGHT, async id => {
    signal.throwIfAborted();
    const lease = await leaseDetails(client.bulk, id);
    const keys = lease?.keys.filter(key => filter.isTarget(key)) ?? [];
    leased = keys.reduce(withKey, leased);
    if (lease && !(keys.length > 0 && mayStayRaised(id, lease.granted))) return;
    raised += 1;
    if (names.length < MAX_NAMED_LEASES)
      names.push(lease ? describeLease(nameLease(id, lease.granted, keys)) : id.toString(16));
  });
  const list = names.toSorted().join(', ') + (raised > names.length ? ', and more' : '');
  const text = `${formatCountOf(raised, 'lease')} may keep a longer TTL than at the primary (--lease-ttl-floor), so an owner's failure is detected late: ${list}. End a lost owner's lease with \`etcdctl --endpoints=DESTINATION lease revoke LEASE\`, and have the other owners take new ones`;
  return { leased, warnings: raised > 0 ? [text] : [] };
}
