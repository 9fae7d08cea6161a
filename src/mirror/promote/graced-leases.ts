import {
  type GraceOptions,
  hasGrace,
  readHasGrace,
} from '../../client-apps/inherited-leases/grace.ts';
import { UNWATCHED_TTL } from '../../client-apps/inherited-leases/lease-watch.ts';
import type { StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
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
    if (replicated.length === 0) return;
    if (await retry(() => readHasGrace(client, grace, { id, keys: replicated }))) onFound(id);
  });
}

/** Decides from the local copy of the source's data. */
export function hasGraceInState(
  grace: GraceOptions,
  id: bigint,
  state: Pick<StateReader, 'scanAttachments' | 'getKey'>,
  filter: KeyFilter,
): boolean {
  if (grace.leaseGrace === 0) return false;
  const keys = [...state.scanAttachments(id)].flatMap(key => filter.map(key) ?? []);
  return hasGrace(grace, { id, keys }, key => state.getKey(filter.unmap(key))?.value);
}
