import { EventEmitter } from 'node:events';
import * as net from 'node:net';
import { currentHost } from '../machine/scheduler.ts';
import { systemError } from '../machine/socket.ts';
import { abortError } from './abort.ts';
import * as http from './http.ts';

/* The parts of node:net that the product uses, apart from the gateway: connections without data. */

export const { isIP, isIPv4, isIPv6 } = net;

export function createServer(onConnection: () => void): unknown {
  return http.createServer().on('connection', onConnection);
}

interface TcpTarget {
  readonly host: string;
  readonly port: number;
  readonly localPort?: number;
  readonly signal?: AbortSignal;
}

/** Only finds out whether a port accepts connections. */
export function connect(target: string | TcpTarget, onConnected?: () => void): unknown {
  const host = currentHost();
  const { network, disk, latencyMs } = host;
  const isLocal = typeof target === 'string';
  const signal = isLocal ? undefined : target.signal;
  const remote = isLocal ? disk.holderOf(target) : network.resolve(target.host, target.port);
  const attempt = host.after(network.cutMs(host, remote ?? host) + 2 * latencyMs, () => {
    if (!isLocal && network.fenced.has(target.host))
      socket.destroy(
        systemError(
          target.localPort === network.fenced.get(target.host) ? 'ENOPROTOOPT' : 'ECONNREFUSED',
          'connect',
        ),
      );
    else if (remote?.listeners.has(isLocal ? target : target.port)) socket.emit('connect');
    else socket.destroy(systemError('ECONNREFUSED', 'connect'));
  });
  const socket = Object.assign(new EventEmitter(), {
    destroy(error?: Error): void {
      attempt.action = undefined;
      signal?.removeEventListener('abort', abort);
      if (error !== undefined) socket.emit('error', error);
    },
  });
  const abort = (): void => socket.destroy(abortError());
  signal?.addEventListener('abort', abort);
  return onConnected === undefined ? socket : socket.on('connect', onConnected);
}
