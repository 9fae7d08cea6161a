import type { Server } from 'node:net';
import { resolver } from './lookup.ts';

/**
 * Binds a TCP server, or rejects with the system's error. As in etcd, 0.0.0.0 means every address of
 * both families.
 *
 * @param host a name, or an address that may be in brackets
 */
export async function listenOn(
  server: Server,
  host: string,
  port: number,
  backlog?: number,
): Promise<void> {
  // Without an address, Node.js binds both families, or only IPv4 on a host that lacks IPv6.
  const [address] = host === '0.0.0.0' ? [] : await resolver.resolve(host);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, address, backlog, () => {
      server.off('error', reject);
      resolve();
    });
  });
}

/** Like `listenOn`, on the host and port of an http(s) URL. */
export function listenOnUrl(server: Server, { protocol, hostname, port }: URL): Promise<void> {
  return listenOn(server, hostname, Number(port || (protocol === 'https:' ? 443 : 80)));
}
