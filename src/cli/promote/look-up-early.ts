import { connect } from 'node:net';
import { resolver } from '../../base/net/lookup.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { configuredHosts, portsOf } from '../../config/hosts.ts';
import type { Config } from '../../config/options.ts';

const CONNECT_MS = 300;
/** The web server behind a wildcard record accepts these too, so they prove nothing. */
const WEB_PORTS = [80, 443];

/**
 * Keeps a lost name server from delaying a promotion. The waits for it overlap, and each ends once
 * another server has given an address that accepts connections. That of a public wildcard record
 * usually does not, so a private server that is only slow still decides.
 */
export async function lookUpEarly(config: Config): Promise<void> {
  resolver.expedite((host, addresses, signal) => {
    const ports = portsOf(config, host).filter(port => !WEB_PORTS.includes(port));
    const attempts = ports.flatMap(port =>
      addresses.map(address => tryConnecting(address, port, withTimeout(signal, CONNECT_MS))),
    );
    return Promise.any(attempts).then(
      () => true,
      () => false,
    );
  });
  await resolver.refresh(configuredHosts(config));
}

function tryConnecting(host: string, port: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, signal }, () => {
      socket.destroy();
      resolve();
    });
    socket.on('error', reject);
  });
}
