import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import type { LeaseEndReader } from '../../source-api/stream.ts';
import type { ZooKeeperEntry } from './entries.ts';

/**
 * An observer sees a session close. A client sees only its nodes go, possibly in several batches, so
 * the lease ends with the last of them.
 */
export function sessionEnds(
  state: Pick<StateReader, 'getKeyHead' | 'scanAttachments'>,
): LeaseEndReader<ZooKeeperEntry> {
  const released = new Set<ByteString>();
  const hasEnded = (id: bigint): boolean => {
    for (const key of state.scanAttachments(id)) if (!released.has(key)) return false;
    return true;
  };
  const endedBy = ({ closedLease, leasesByKey = [] }: ZooKeeperEntry): bigint[] => {
    if (closedLease !== undefined) return [closedLease];
    const affected = new Set<bigint>();
    for (const [key, lease] of leasesByKey) {
      const inherited = state.getKeyHead(key)?.lease ?? 0n;
      if (inherited === 0n) continue;
      if (lease === inherited) released.delete(key);
      else released.add(key);
      affected.add(inherited);
    }
    return [...affected].filter(hasEnded);
  };
  return { endedBy };
}
