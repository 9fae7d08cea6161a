import { isIP } from 'node:net';
import { resolver } from '../../../base/net/lookup.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { withTimeout } from '../../../base/util/pause.ts';
import type { Address } from './connection.ts';

/** Limits how long one slow name delays the other servers. */
const LOOKUP_MS = 2_000;

/**
 * Expands each DNS name to all of its addresses, as ZooKeeper's own client does: one name may stand for a whole
 * ensemble. A name that does not resolve in time is returned as it is, so that connecting to it reports the cause.
 */
export async function resolveAll<A extends Pick<Address, 'host' | 'port'>>(
  addresses: readonly A[],
  signal: AbortSignal,
): Promise<readonly (A & Pick<Address, 'ip'>)[]> {
  const done = new AbortController();
  const deadline = withTimeout(AbortSignal.any([signal, done.signal]), LOOKUP_MS);
  const resolve = async (address: A): Promise<readonly A[]> => {
    if (isIP(address.host) !== 0) return [address];
    const ips = await orAborted(resolver.resolve(address.host), deadline).catch(() => []);
    return ips.length === 0 ? [address] : ips.map(ip => ({ ...address, ip }));
  };
  const resolved = await Promise.all(addresses.map(resolve));
  done.abort();
  signal.throwIfAborted();
  return resolved.flat();
}
