import { networkInterfaces } from 'node:os';
import { LOOPBACK } from '../util/loopback.ts';
import { resolver } from './lookup.ts';

export function localAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((all = []) => all.map(each => each.address));
}

/** False if the name cannot be resolved. A bind would not tell, because of ip_nonlocal_bind. */
export async function isOwnHost(host: string): Promise<boolean> {
  const addresses = await resolver.resolve(host).catch(() => []);
  const isOwn = (address: string): boolean =>
    LOOPBACK.test(address) || localAddresses().includes(address);
  return addresses.length > 0 && addresses.every(isOwn);
}
