import { connect } from 'node:net';
import { systemCode } from '../errors/errors.ts';
import { lookup } from './lookup.ts';

const TIMEOUT_MS = 3_000;

/** `silent` is any failure but a reset: a timeout, a missing route or an unknown name. */
export type Reach = 'open' | 'refused' | 'silent';

export interface TcpAddress {
  readonly host: string;
  readonly port: number;
}

/** Opens a TCP connection, and closes it at once. Never rejects. */
export async function reach(address: TcpAddress): Promise<Reach> {
  const outcome = await tryConnect(address);
  if (outcome === 'open') return outcome;
  return outcome === 'ECONNREFUSED' ? 'refused' : 'silent';
}

/** Like `reach`, but returns the system's error code if the connection does not open. */
export function tryConnect({ host, port }: TcpAddress, localPort?: number): Promise<string> {
  return new Promise(resolve => {
    const socket = connect({ host, port, lookup, ...(localPort && { localPort }) });
    const end = (outcome: string): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(outcome);
    };
    const timer = setTimeout(() => end('ETIMEDOUT'), TIMEOUT_MS);
    socket.once('connect', () => end('open'));
    socket.on('error', error => end(systemCode(error) ?? 'UNKNOWN'));
  });
}

/** @param endpoint a URL, whose scheme may be missing */
export function tcpAddressOf(endpoint: string): TcpAddress {
  const { hostname, port, protocol } = new URL(
    endpoint.includes('://') ? endpoint : `tcp://${endpoint}`,
  );
  const defaultPort = protocol === 'https:' ? 443 : 80;
  return { host: hostname.replace(/^\[|\]$/g, ''), port: port === '' ? defaultPort : Number(port) };
}
