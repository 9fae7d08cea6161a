import { createServer } from 'node:net';
import { SyncerError, systemCode } from '../base/errors/errors.ts';
import { listenOn } from '../base/net/listen.ts';
import { outgoingAddress } from '../base/net/outgoing-address.ts';
import { hostsOf } from '../config/hosts.ts';

const ATTEMPTS = 500;

/** Returns this host's addresses on the routes to the URLs, in their order. Sends nothing. */
export async function addressesToward(urls: readonly string[]): Promise<string[]> {
  const addresses = await Promise.all(hostsOf(urls).map(outgoingAddress));
  return [...new Set(addresses.filter(address => address !== undefined))];
}

/**
 * Returns the start of the first range of `count` ports, from `first` on, that are neither reserved
 * nor in use. Every default is above etcd's 2379 and 2380, so the search never reaches those.
 */
export async function findFreePorts(
  host: string,
  first: number,
  count: number,
  reserved: readonly number[],
): Promise<number> {
  for (let start = first; start < first + ATTEMPTS * count; start += count) {
    const ports = Array.from({ length: count }, (_, i) => start + i);
    if (ports.some(port => reserved.includes(port))) continue;
    if ((await Promise.all(ports.map(port => isFree(host, port)))).every(Boolean)) return start;
  }
  const text = `no ports from ${first} on are free at ${host}: set --listen-peer-urls and --http-listen`;
  throw new SyncerError('CONFIG_INVALID', text);
}

export async function isFree(host: string, port: number): Promise<boolean> {
  const server = createServer(socket => socket.destroy());
  try {
    await listenOn(server, host, port);
  } catch (error) {
    if (systemCode(error) === 'EADDRINUSE') return false;
    throw error;
  }
  await new Promise(resolve => server.close(resolve));
  return true;
}
