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
export function reach({ host, port }: TcpAddress): Promise<Reach> {
  return new Promise(resolve => {
    const socket = connect({ host, port, lookup });
    const end = (result: Reach): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(result);
    };
    const timer = setTimeout(() => end('silent'), TIMEOUT_MS);
    socket.once('connect', () => end('open'));
    socket.on('error', error => end(systemCode(error) === 'ECONNREFUSED' ? 'refused' : 'silent'));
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
