import * as net from 'node:net';
import type { Logger } from '../../../src/base/logger.ts';
import { NEW_MEMBERSHIP } from '../../../src/base/model/membership.ts';
import * as http from './http.ts';

/* Replaces the modules that would reach the real machine, and decide nothing in replica mode. */

const nothing = (): undefined => undefined;

export const ADMIN_TOKEN = 'the-token-of-the-simulation';
export const readSecretFile = (): string => ADMIN_TOKEN;

export const lockDirectory = async (): Promise<unknown> => ({
  release: nothing,
  [Symbol.asyncDispose]: nothing,
});
export const openAdminSocket = nothing;

/** Every host is its own address. */
export const resolver = { problems: [], resolve: async (host: string) => [host] };
export const closeIfRetracted = nothing;
export const grpcTarget = (hostAndPort: string): string => hostAndPort;
export const watchNames = nothing;

export class ClientWrites {
  readonly times = {};
  readonly [Symbol.dispose] = nothing;
}

export const clientsFile = (): unknown => ({ load: async () => undefined });

export class ClientWatch {
  readonly clients = { registrations: [], locks: [], leaders: [], applications: [] };
  readonly start = nothing;
  readonly sample = nothing;
  readonly restartsIn = nothing;
  readonly skipIn = nothing;
  readonly graceWarningsIn = nothing;
}

export class WorkspaceWatch {
  readonly status = { free_bytes: 2 ** 40, seconds: 0 };
  readonly start = nothing;
}

export class Ballast {
  readonly size = (): number => 0;
  readonly keep = nothing;
  readonly makeRoom = nothing;
  readonly release = nothing;
}

export const { isIP } = net;

/** Of node:net, for the ports that a rehearsal holds. */
export function createServer(onConnection: () => void): unknown {
  return http.createServer().on('connection', onConnection);
}

/** Of node:tls. No URL has TLS, so no failure has a TLS diagnosis. */
export class Server {}
export const createSecureContext = nothing;
export const describeOwnCertificate = nothing;
export const targetOf = nothing;
export const probeTls = nothing;

export class Metrics {
  readonly add = nothing;
  readonly set = nothing;
  readonly replace = nothing;
  readonly observe = nothing;
  readonly collect = nothing;
  readonly close = nothing;
}

/** Replica mode opens the state in LMDB, but leaves it empty. */
export const State = {
  open: async (): Promise<unknown> => {
    const start = { index: 0, term: 0 };
    return { confirmed: start, resolved: start, membership: NEW_MEMBERSHIP, close: nothing };
  },
};

type Log = (fields: unknown, text?: string) => void;

export function createLogger({ log = nothing }: { readonly log?: Log }): Logger {
  const levels = { trace: nothing, debug: nothing, info: log, warn: log, error: log, fatal: log };
  return { ...levels, level: 'info', child: () => createLogger({}) } as unknown as Logger;
}
