import type { KeyFilter } from '../../base/model/key-filter.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { PromotionIssue } from '../../contract/promotion/issues.ts';
import { listNames, SHOWN_NAMES } from '../../server/restarts/restarts.ts';
import type { ConfirmedState } from '../writer/leases/lease-recovery.ts';
import type { KeySample } from './facts.ts';

/** The search lets the promotion's other work run after this long. */
const SLICE_MS = 2;

export const NO_KEYS: KeySample = { count: 0, examples: [] };

export function withKey({ count, examples }: KeySample, key: string): KeySample {
  return { count: count + 1, examples: count < SHOWN_NAMES ? [...examples, key] : examples };
}

/** Searches the local state of a ZooKeeper source, where every lease stands for a session. */
export async function findEphemeralKeys(
  state: Pick<ConfirmedState, 'leases' | 'scanAttachments'>,
  filter: Pick<KeyFilter, 'map'>,
): Promise<KeySample> {
  let found = NO_KEYS;
  let sliceStartedMs = performance.now();
  // Copied, because a store cursor must not stay open while other work runs.
  for (const [id] of [...state.leases()]) {
    for (const key of state.scanAttachments(id)) {
      const mapped = filter.map(key);
      if (mapped !== undefined) found = withKey(found, mapped);
    }
    if (performance.now() - sliceStartedMs < SLICE_MS) continue;
    await yieldTurn();
    sliceStartedMs = performance.now();
  }
  return found;
}

export function ephemeralWarnings({ count, examples }: KeySample = NO_KEYS): PromotionIssue[] {
  if (count === 0) return [];
  const [verb, owners] =
    count === 1 ? ['is', 'its owner registers'] : ['are', 'their owners register'];
  const text = `${formatCountOf(count, 'key')} ${verb} ephemeral in ZooKeeper, and will be deleted one session timeout after the promotion (plus any --lease-grace), unless ${owners} at etcd: ${listNames(examples, count)}`;
  return [{ kind: 'accepted-cost', text }];
}
