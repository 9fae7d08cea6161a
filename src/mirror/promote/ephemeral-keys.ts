import type { ByteString } from '../../base/model/bytes.ts';
import { formatCountOf } from '../../base/util/units.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { targetPages } from '../../etcd/paging/key-pages.ts';
import { listNames, SHOWN_NAMES } from '../../server/restarts/restarts.ts';
import type { Destination } from '../pipeline/destination.ts';
import type { ConfirmedState } from '../writer/leases/lease-recovery.ts';
import type { KeySample } from './facts.ts';

export const NO_KEYS: KeySample = { count: 0, examples: [] };

export function withKey({ count, examples }: KeySample, key: string): KeySample {
  return { count: count + 1, examples: count < SHOWN_NAMES ? [...examples, key] : examples };
}

/**
 * Every lease of a ZooKeeper source stands for a session. The destination is searched, because a key
 * whose owner has registered at etcd too is on that owner's lease there.
 */
export async function findEphemeralKeys(
  state: Pick<ConfirmedState, 'leases'>,
  { client, filter }: Pick<Destination, 'client' | 'filter'>,
): Promise<KeySample> {
  const sessions = new Set(Array.from(state.leases(), ([id]) => id));
  const retry = <T>(_what: string, attempt: () => Promise<T>): Promise<T> => attempt();
  const after = '' as ByteString;
  let found = NO_KEYS;
  for await (const page of targetPages({ client, filter, after, keysOnly: false, retry }))
    for (const [key, { lease }] of page) if (sessions.has(lease)) found = withKey(found, key);
  return found;
}

export function ephemeralWarnings({ count, examples }: KeySample = NO_KEYS): PromotionIssue[] {
  if (count === 0) return [];
  const [verb, owners] =
    count === 1 ? ['is', 'its owner registers'] : ['are', 'their owners register'];
  const text = `${formatCountOf(count, 'key')} ${verb} ephemeral in ZooKeeper, and will be deleted one session timeout after the promotion (plus any --lease-grace), unless ${owners} at etcd: ${listNames(examples, count)}`;
  return [{ kind: 'accepted-cost', text }];
}
