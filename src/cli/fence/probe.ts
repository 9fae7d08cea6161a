import { isIP } from 'node:net';
import { resolver } from '../../base/net/lookup.ts';
import { reach, type TcpAddress, tcpAddressOf, tryConnect } from '../../base/net/reach.ts';
import type { FenceReach } from './assess-reach.ts';
import { PROBE_ERRORS, PROBE_PORT } from './rules.ts';

/* Finds out what a fence does to this host's connections. It needs no privileges, and the rules may be on a router. */

/** An endpoint has the first of these results that any of its addresses has. */
const WORST_FIRST: readonly FenceReach[] = ['open', 'silent', 'refused', 'fenced'];

/** Never rejects. An endpoint whose name cannot be resolved is silent. */
export async function probeEndpoints(urls: readonly string[]): Promise<Map<string, FenceReach>> {
  // All probes have one source port, so two at once to the same address would collide.
  const probes = new Map<string, Promise<FenceReach>>();
  const probeOnce = (address: TcpAddress): Promise<FenceReach> =>
    probes.getOrInsertComputed(`${address.host} ${address.port}`, () => probe(address));
  const entry = async (url: string): Promise<[string, FenceReach]> => {
    const addresses = await addressesOf(url).catch(() => []);
    const results = await Promise.all(addresses.map(probeOnce));
    return [url, WORST_FIRST.find(result => results.includes(result)) ?? 'silent'];
  };
  return new Map(await Promise.all(urls.map(entry)));
}

/** Returns the numeric addresses of a URL. Throws if its name cannot be resolved. */
export async function addressesOf(url: string): Promise<TcpAddress[]> {
  const { host, port } = tcpAddressOf(url);
  const hosts = isIP(host) ? [host] : await resolver.resolve(host);
  return hosts.map(each => ({ host: each, port }));
}

async function probe(address: TcpAddress): Promise<FenceReach> {
  const result = await reach(address);
  if (result !== 'refused') return result;
  const outcome = await tryConnect(address, PROBE_PORT);
  return PROBE_ERRORS.includes(outcome) ? 'fenced' : 'refused';
}
