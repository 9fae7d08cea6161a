import { type GraceOptions, hasGrace } from '../../applications/inherited-leases/grace.ts';
import { UNWATCHED_TTL } from '../../applications/inherited-leases/lease-watch.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseDetails, leaseIds } from '../../etcd/client/leases.ts';

const LOOKUPS_IN_FLIGHT = 64;

interface GracedLeasesOptions {
  readonly client: EtcdClient;
  readonly config: Config;
  readonly grace: GraceOptions;
  readonly retry: <T>(attempt: () => Promise<T>) => Promise<T>;
}

/** Finds the leases to renew during --lease-grace, from the promoted destination alone. */
export async function findGracedLeases(
  { client, config, grace, retry }: GracedLeasesOptions,
  onFound: (id: bigint) => void,
): Promise<void> {
  const filter = keyFilterOf(config);
  await inParallel(await retry(() => leaseIds(client)), LOOKUPS_IN_FLIGHT, async id => {
    const { granted = 0, keys = [] } = (await retry(() => leaseDetails(client, id))) ?? {};
    // A renewal of a lease that is still extended would be taken for its owner's.
    if (granted === config.leaseTtlFloor || granted >= UNWATCHED_TTL) return;
    const replicated = keys.filter(each => filter.isTarget(each));
    // A lease without replicated keys may be the election's or the stopwatch lease, which must run
    // out.
    if (replicated.length > 0 && hasGrace(grace, replicated)) onFound(id);
  });
}
